package node

import (
	"os"
	"path/filepath"

	"granary.dev/granary/gateway/admission"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/storage/embedded"
)

// spoolHeadroom is the space that the spool leaves to the store and the audit log, which share its disk.
const spoolHeadroom = 1 << 30

// requestSpool is an [admission.Spool] in the data directory. The system's temporary directory is often in memory.
type requestSpool struct{ data, dir string }

func newRequestSpool(data string) requestSpool {
	s := requestSpool{data: data, dir: filepath.Join(data, "request-spool")}
	_ = os.RemoveAll(s.dir) // what a crash has left cannot be decrypted, and only takes space
	return s
}

// Create implements [admission.Spool].
func (s requestSpool) Create() (admission.SpoolFile, error) {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return nil, err
	}
	return sandbox.NewScratch(s.dir, "body-*")
}

// HasRoom implements [admission.Spool]. A small disk keeps half of its space free instead of the headroom.
func (s requestSpool) HasRoom() bool {
	free, all := embedded.DiskSpace(s.data)
	return free > min(spoolHeadroom, all/2)
}
