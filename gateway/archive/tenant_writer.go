package archive

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"time"
)

// TenantWriter writes the archive of a tenant. It is not safe for concurrent use.
type TenantWriter struct {
	tar *tar.Writer
	own *Writer
}

// Access holds a tenant's access control entries.
type Access struct {
	Workspaces []Workspace
	Bindings   []Binding
	Keys       []Key
	Groups     []Group
}

// NewTenantWriter begins a tenant's archive; tenant is protobuf JSON.
func NewTenantWriter(w io.Writer, created time.Time, tenant json.RawMessage, a Access) (*TenantWriter, error) {
	t := tar.NewWriter(w)
	own := &Writer{tar: t, at: created, names: sha256.New(), manifest: Manifest{Version: TenantVersion}}
	out := &TenantWriter{t, own}
	if err := own.json(tenantName, TenantHeader{Format, TenantVersion, created, tenant}); err != nil {
		return nil, err
	}
	if err := writeLines(own, workspacesName, a.Workspaces); err != nil {
		return nil, err
	}
	if err := writeLines(own, bindingsName, a.Bindings); err != nil {
		return nil, err
	}
	if err := writeLines(own, keysName, a.Keys); err != nil {
		return nil, err
	}
	return out, writeGroups(own, a.Groups)
}

func writeLines[T any](w *Writer, name string, all []T) error {
	var b bytes.Buffer
	for _, v := range all {
		line, err := json.Marshal(v)
		if err != nil {
			return fmt.Errorf("archive: encode %s: %w", name, err)
		}
		b.Write(line)
		b.WriteByte('\n')
	}
	return w.entry(name, b.Bytes())
}

// Files begins the part of the tenant's files, before those of knowledge bases; end it with
// [TenantWriter.End].
func (w *TenantWriter) Files(created time.Time) (*Writer, error) {
	return newWriter(w.tar, filesDir, Header{Created: created})
}

// KnowledgeBase begins the part of one knowledge base; end it with [TenantWriter.End].
func (w *TenantWriter) KnowledgeBase(h Header) (*Writer, error) {
	return newWriter(w.tar, partDir+h.KnowledgeBase.ID+"/", h)
}

// End ends a part.
func (w *TenantWriter) End(part *Writer, erased int64) error {
	if err := part.finish(erased); err != nil {
		return err
	}
	last := part.manifest.Entries[len(part.manifest.Entries)-1]
	last.Name = part.prefix + last.Name
	w.own.manifest.add(part.manifest, last)
	return nil
}

// Close ends the archive with a manifest over its own entries and the manifests of its parts.
func (w *TenantWriter) Close() error { return w.own.Close(w.own.manifest.Erased) }
