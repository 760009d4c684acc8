package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"

	"google.golang.org/protobuf/proto"
)

// light makes calls as load generators do: requests are written before the clock starts, and one
// goroutine sends and reads on each connection. Go's own client takes more of the cores that it
// shares with the server.
func (s *engineServer) light(ctx context.Context, method string, n int, next func() proto.Message) (loaded, error) {
	requests := make(chan []byte, n)
	for range n {
		r, err := s.request(ctx, method, next())
		if err != nil {
			return loaded{}, err
		}
		var wire bytes.Buffer
		if err := r.Write(&wire); err != nil {
			return loaded{}, err
		}
		requests <- wire.Bytes()
	}
	lines := make(chan line, engineConnections)
	for range engineConnections {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", s.address)
		if err != nil {
			return loaded{}, err
		}
		defer func() { _ = c.Close() }() //nolint:gocritic // all are in use until the end
		lines <- line{c, bufio.NewReaderSize(c, 64<<10)}
	}
	return underLoad(engineConnections, n, s.cpu, func() error {
		l := <-lines
		defer func() { lines <- l }()
		return l.call(<-requests)
	})
}

// line is one connection of HTTP/1.1.
type line struct {
	to   io.Writer
	from *bufio.Reader
}

// call sends a request, and reads all of an answer that is no refusal.
func (l line) call(request []byte) error {
	if _, err := l.to.Write(request); err != nil {
		return err
	}
	res, err := http.ReadResponse(l.from, nil)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusOK {
		said, _ := io.ReadAll(res.Body)
		return fmt.Errorf("%w: %s", errRefused, said)
	}
	_, err = io.Copy(io.Discard, res.Body)
	return err
}
