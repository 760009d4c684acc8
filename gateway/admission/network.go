package admission

import (
	"io"
	"net/http"
	"time"

	"granary.dev/granary/gateway/rpc"
)

// progressBytes is how much a client must send to get its connection's deadline extended. It is little for the slowest
// line, and yet a trickle of single bytes is cut off.
const progressBytes = 32 << 10

// network reads a body from its connection, and remembers how it has ended.
type network struct {
	request *http.Request
	arrived int64
	end     error

	extendUntil time.Time
	extendedAt  int64 // the value of arrived
}

// Read implements io.Reader.
func (n *network) Read(p []byte) (int, error) {
	if n.end != nil {
		return 0, n.end
	}
	if n.arrived-n.extendedAt >= progressBytes && time.Now().Before(n.extendUntil) {
		n.extendedAt = n.arrived
		rpc.ConnectionOf(n.request.Context()).Reading()
	}

	size, err := n.request.Body.Read(p)
	n.arrived += int64(size)
	n.end = err
	return size, err
}

// allowUploadTime lets a body that makes progress outlast the first deadline of its connection.
func (n *network) allowUploadTime() { n.extendUntil = time.Now().Add(rpc.MaxUploadTime) }

func (n *network) hasEnded() bool { return n.end != nil }

// failure returns the error that has cut the body short, or nil.
func (n *network) failure() error {
	if n.end == io.EOF { //nolint:errorlint // an error that wraps io.EOF is a lost connection
		return nil
	}
	return n.end
}
