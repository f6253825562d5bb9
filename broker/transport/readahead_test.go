package transport

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
)

// unevenConn gives its bytes in parts of any size, and sometimes runs into a deadline.
type unevenConn struct {
	net.Conn
	content *bytes.Reader
	random  *rand.Rand // nil: it gives all that is asked for
	reads   int
}

func (c *unevenConn) Read(b []byte) (int, error) {
	c.reads++
	if c.random == nil {
		return c.content.Read(b)
	}
	if c.random.IntN(10) == 0 {
		return 0, os.ErrDeadlineExceeded
	}
	return c.content.Read(b[:1+c.random.IntN(len(b))])
}

func TestRecordsOfALargeRequestAreReadTogether(t *testing.T) {
	const size = 4 * readAheadBytes
	conn := &unevenConn{content: bytes.NewReader(make([]byte, size+1))}
	s := newSocket(conn, nil)
	s.ExpectRead(size)
	for range size / recordBytes {
		if _, err := io.ReadFull(s, make([]byte, recordBytes)); err != nil {
			t.Fatal(err)
		}
	}
	if conn.reads != 4 || conn.content.Len() != 1 || s.buffer != nil {
		t.Errorf("%d reads, %d bytes left, a buffer is kept: %v", conn.reads, conn.content.Len(), s.buffer != nil)
	}
}

// TestReadingAheadKeepsEveryByte: whatever is announced, and however the bytes arrive.
func TestReadingAheadKeepsEveryByte(t *testing.T) {
	want := make([]byte, 2<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want) // it never fails
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := newSocket(&unevenConn{content: bytes.NewReader(want), random: random}, nil)
		var got []byte
		for err := error(nil); !errors.Is(err, io.EOF); {
			if random.IntN(8) == 0 {
				s.ExpectRead(random.IntN(2) * random.IntN(1<<20))
			}
			b, n := make([]byte, 1+random.IntN(2*recordBytes)), 0
			n, err = s.Read(b)
			got = append(got, b[:n]...)
		}
		if !bytes.Equal(got, want) {
			t.Errorf("seed %d: %d bytes came that are not the %d sent", seed, len(got), len(want))
		}
	}
}
