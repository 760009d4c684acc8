package httpcompat

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
)

// Responses of all sizes share one connection, and a buffered one is sent only when its handler has
// returned.
func TestAnswersArriveWhole(t *testing.T) {
	heldToTheEnd := make(chan bool, 1)
	answer := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size, _ := strconv.Atoi(r.URL.Path[1:])
		_, _ = w.Write(bytes.Repeat([]byte{byte(size)}, size))
		c, _ := r.Context().Value(connKey{}).(*conn)
		heldToTheEnd <- c.held != nil
	})
	server := httptest.NewUnstartedServer(
		http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { whole(w, r, answer) }),
	)
	server.Listener, server.Config.ConnContext = Listener(server.Listener), ConnContext
	server.Start()
	defer server.Close()
	c, err := new(net.Dialer).DialContext(t.Context(), "tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	from := bufio.NewReader(c)
	for _, size := range []int{0, minCoalescedBytes, 1, 4096, 14_001, maxCoalescedBytes + 1, minCoalescedBytes - 1, maxCoalescedBytes, 5} {
		if _, err := fmt.Fprintf(c, "POST /%d HTTP/1.1\r\nHost: granary\r\nContent-Length: 0\r\n\r\n",
			size); err != nil {
			t.Fatal(err)
		}
		res, err := http.ReadResponse(from, nil)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(res.Body)
		if _ = res.Body.Close(); err != nil || !bytes.Equal(body, bytes.Repeat([]byte{byte(size)}, size)) {
			t.Fatalf("%d bytes of %d came: %v", len(body), size, err)
		}
		if held, want := <-heldToTheEnd, size >= minCoalescedBytes &&
			size <= maxCoalescedBytes; held != want ||
			want && res.ContentLength != int64(size) {
			t.Errorf("%d bytes: held back: %v, with a length of %d", size, held, res.ContentLength)
		}
	}
}
