package main

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"net/http"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// searchConcurrently searches on all connections as a load generator does: requests are encoded before the clock starts,
// one goroutine sends and reads on each connection, and responses are not decoded. Go's HTTP client would take
// more CPU from the server, which shares the cores.
func (r engineRun) searchConcurrently(ctx context.Context, caller api, mode granaryv1.SearchMode) (loadResult, error) {
	requests := make(chan []byte, r.questions)
	for range r.questions {
		req, err := caller.request(ctx, "SearchService/Search", r.request(mode))
		if err != nil {
			return loadResult{}, err
		}
		var wire bytes.Buffer
		if err := req.Write(&wire); err != nil {
			return loadResult{}, err
		}
		requests <- wire.Bytes()
	}
	conns := make(chan rawConn, connections)
	for range connections {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", caller.address)
		if err != nil {
			return loadResult{}, err
		}
		defer func() { _ = c.Close() }() //nolint:gocritic // all are in use until the end
		conns <- rawConn{c, bufio.NewReaderSize(c, 64<<10)}
	}
	return underLoad(connections, r.questions, r.server.cpu, func() error {
		l := <-conns
		defer func() { conns <- l }()
		return l.call(<-requests)
	})
}

// rawConn is one HTTP/1.1 connection.
type rawConn struct {
	to   io.Writer
	from *bufio.Reader
}

// call sends a request and discards the response. It fails unless the status is 200.
func (l rawConn) call(request []byte) error {
	if _, err := l.to.Write(request); err != nil {
		return err
	}
	res, err := http.ReadResponse(l.from, nil) //nolint:bodyclose // readResponse closes it
	if err != nil {
		return err
	}
	return readResponse(res, io.Discard)
}
