package transfer

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"testing"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/gateway/rpc"
)

// anyTenant accepts an archive's tenant and workspaces, but no knowledge base.
type anyTenant struct{ archive.TenantSink }

func (anyTenant) Tenant(archive.TenantHeader) error { return nil }
func (anyTenant) Workspace(archive.Workspace) error { return nil }

// I3: a truncated archive is invalid wherever it is cut, even inside an entry, whose readers expect a plain
// EOF.
func TestACutOffArchiveIsInvalid_I3(t *testing.T) {
	var b bytes.Buffer
	w, err := archive.NewTenantWriter(
		&b,
		time.Now(),
		json.RawMessage(`{"name":"tenants/acme"}`),
		archive.Access{Workspaces: []archive.Workspace{{ID: "default"}}},
	)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	limits := archive.TenantLimits{Workspaces: 1}
	read := func(data []byte) error {
		messages := [][]byte{data}
		body, done, err := decompress(&rpc.Receiver{Ctx: t.Context(), Next: func() ([]byte, error) {
			if len(messages) == 0 {
				return nil, connect.Errorf(connect.CodeUnknown, "%s", io.EOF).WithCause(io.EOF) // as a stream ends
			}
			m := messages[0]
			messages = messages[1:]
			return m, nil
		}})
		if err != nil {
			return err
		}
		defer done()
		_, err = archive.ReadTenant(body, limits, anyTenant{})
		return err
	}
	if err := read(b.Bytes()); err != nil {
		t.Fatalf("the whole archive: %v", err)
	}
	last := bytes.LastIndexByte(b.Bytes(), '}') // of the manifest; only zeros follow
	for n := 100; n <= last; n += 100 {
		if err := read(b.Bytes()[:n]); !errors.Is(err, archive.ErrInvalid) {
			t.Errorf("cut off after %d of %d bytes: %v", n, b.Len(), err)
		}
	}
}
