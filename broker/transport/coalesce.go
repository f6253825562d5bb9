package transport

import (
	"net"
	"sync"
)

// recordBytes is the most plain text in a TLS record. Source: RFC 8446, 5.1.
const recordBytes = 16 << 10

// Why a package variable: a pool is a cache without meaning.
var recordBuffers = sync.Pool{New: func() any { return new([]byte) }}

// coalescing is a connection below TLS that sends the records of one large write together. Why: crypto/tls writes each record by itself,
// and each write passes through the network stack and wakes the client.
type coalescing struct {
	net.Conn

	mu struct { // TLS also writes while it reads: alerts, key updates
		sync.Mutex
		expected int
		buffer   *[]byte // nil: writes are sent at once
	}
}

// Expect announces that n bytes are about to be written to the TLS connection. Records are buffered until they have as many. They are
// longer than their plain text, so all are sent, and errors are returned, within that write.
func (c *coalescing) Expect(n int) {
	if n <= recordBytes {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.expected = n
	if c.mu.buffer == nil {
		c.mu.buffer = recordBuffers.Get().(*[]byte)
	}
}

// Write implements net.Conn.
func (c *coalescing) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	buffer := c.mu.buffer
	if buffer == nil {
		return c.Conn.Write(b)
	}
	if *buffer = append(*buffer, b...); len(*buffer) < c.mu.expected {
		return len(b), nil
	}
	_, err := c.Conn.Write(*buffer)
	*buffer, c.mu.buffer = (*buffer)[:0], nil
	recordBuffers.Put(buffer)
	if err != nil {
		return 0, err
	}
	return len(b), nil
}
