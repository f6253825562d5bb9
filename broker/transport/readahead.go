package transport

import "sync"

// readAheadBytes is the most that one system call reads of a large request.
const readAheadBytes = 256 << 10

// Why a package variable: a pool is a cache without meaning.
var readBuffers = sync.Pool{New: func() any { return new([readAheadBytes]byte) }}

// readingAhead is a connection below TLS that reads the records of a large request together. Why: crypto/tls reads about one record at a
// time, and each read may send an acknowledgement and wake the client.
//
// It has no buffer while it waits for a request. Its fields belong to the one goroutine that reads.
type readingAhead struct {
	coalescing
	coming int // bytes that are announced and not read from the socket
	buffer *[readAheadBytes]byte
	rest   []byte // of buffer
	err    error  // that came with it
}

// ExpectRead announces that n bytes are about to be read from the TLS connection.
func (r *readingAhead) ExpectRead(n int) { r.coming = n - len(r.rest) }

// Read implements net.Conn.
func (r *readingAhead) Read(b []byte) (n int, err error) {
	if r.buffer == nil {
		if r.coming <= 4*recordBytes { // the copy would cost more than it saves
			r.coming = 0
			return r.Conn.Read(b)
		}
		r.buffer = readBuffers.Get().(*[readAheadBytes]byte)
		n, r.err = r.Conn.Read(r.buffer[:min(r.coming, readAheadBytes)])
		r.coming, r.rest = r.coming-n, r.buffer[:n]
	}
	n = copy(b, r.rest)
	if r.rest = r.rest[n:]; len(r.rest) == 0 {
		readBuffers.Put(r.buffer)
		r.buffer, r.rest, err = nil, nil, r.err
	}
	return n, err
}
