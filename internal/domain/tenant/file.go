package tenant

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// File is a tenant's uploaded file, independent of any knowledge base. Their number is unbounded,
// so files are stored as rows and not in the tenant's state.
type File struct {
	ID        string    `json:"id"` // also the id of documents created from it
	Name      string    `json:"name,omitempty"`
	Purpose   string    `json:"purpose,omitempty"`
	MediaType string    `json:"media_type,omitempty"`
	Size      int64     `json:"size,omitempty"` // bytes
	SHA256    string    `json:"sha256,omitempty"`
	Blob      string    `json:"blob"`
	Created   time.Time `json:"created"`
	ExpireAt  time.Time `json:"expire_at,omitzero"` // zero means never
	By        string    `json:"by,omitempty"`       // who uploaded it
}

// DeletingFile is a file being deleted. Documents created from it may still exist.
type DeletingFile struct {
	ID      string    `json:"id"`
	Blob    string    `json:"blob"`
	Size    int64     `json:"size,omitempty"`
	By      string    `json:"by,omitempty"` // who asked
	At      time.Time `json:"at"`
	Expired bool      `json:"expired,omitempty"` // deleted because it expired
	Seq     int64     `json:"seq,omitempty"`     // sequence number of the requesting event
}

// Events of files.
type (
	// FileAdded records a new file.
	FileAdded struct{ File }
	// FileDeleteRequested starts the deletion. The file is unusable from this event on.
	FileDeleteRequested struct{ DeletingFile }
	// FileDeleted records that the file's documents are invisible and its bytes are erased.
	FileDeleted struct {
		ID      string `json:"id"`
		Receipt string `json:"receipt,omitempty"` // name of the erasure receipt
	}
	// FilesDue records when the next file expires; zero means never.
	FilesDue struct {
		At time.Time `json:"at,omitzero"`
	}
)

// Type implements Event.
func (*FileAdded) Type() string { return "tenant.file_added" }

// Type implements Event.
func (*FileDeleteRequested) Type() string { return "tenant.file_delete_requested" }

// Type implements Event.
func (*FileDeleted) Type() string { return "tenant.file_deleted" }

// Type implements Event.
func (*FilesDue) Type() string { return "tenant.files_due" }

// ReadFile decodes a stored file, which has the encoding of its FileAdded event.
func ReadFile(data []byte) (File, error) {
	var f File
	if err := json.Unmarshal(data, &f); err != nil {
		return File{}, fmt.Errorf("tenant: decode a file: %w", err)
	}
	return f, nil
}

// Redacted returns the file without what describes it, as it stays in the journal after its erasure.
func (f File) Redacted() File {
	f.Name, f.MediaType, f.SHA256 = "", "", ""
	return f
}

// Unexpired reports whether the file is unexpired.
func (f File) Unexpired(now time.Time) bool { return f.ExpireAt.IsZero() || f.ExpireAt.After(now) }

// IsPrivate reports whether a person has uploaded the file for a question of their own. These are the purposes that
// OpenAI's API has for that. An API key serves many people, so its files are shared.
func (f File) IsPrivate() bool {
	isForQuestion := f.Purpose == "user_data" || f.Purpose == "vision"
	return isForQuestion && f.By != "" && !strings.HasPrefix(f.By, kb.KeyPrefix)
}

// Allows reports whether a caller may use the file. That requires being its uploader, or for a shared file, having the
// role tenant-wide.
func (f File) Allows(subject string, grants []Grant, need Role) bool {
	if f.IsPrivate() {
		return principal.SameUser(f.By, subject)
	}
	return f.By == subject && subject != "" || AllowsTenant(grants, need)
}

// MayDelete reports whether a caller may delete the file. An admin may delete a private one without reading it.
func (f File) MayDelete(subject string, grants []Grant) bool {
	return f.Allows(subject, grants, RoleEditor) || AllowsTenant(grants, RoleAdmin)
}

// NoFile returns the error for a file that does not exist or that the caller may not see.
func NoFile(id string) *apierror.Error {
	return apierror.Errorf(apierror.CodeNotFound, apierror.ReasonFileNotFound, "file %q does not exist",
		id).With("file", "files/"+id)
}

// AddFile decides to add a file. The caller checks the storage quota.
func (t *Tenant) AddFile(f File) ([]kb.Event, error) {
	switch {
	case !kb.ValidDocumentID(f.ID):
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"%q is not a valid file id", f.ID)
	case !f.Unexpired(f.Created):
		return nil, apierror.InvalidField("spec.expire_time", "must be in the future")
	}
	return []kb.Event{&FileAdded{f}}, nil
}

// DeleteFile decides the deletion of an existing file.
func (t *Tenant) DeleteFile(f File, by string, at time.Time) kb.Event {
	return &FileDeleteRequested{DeletingFile{
		ID:      f.ID,
		Blob:    f.Blob,
		Size:    f.Size,
		By:      by,
		At:      at,
		Expired: !f.Unexpired(at),
	}}
}

// DeletingFiles lists the files being deleted, oldest first. The caller must not modify the result.
func (t *Tenant) DeletingFiles() []DeletingFile { return t.deletingFiles }

// IsDeletingFile reports whether a file is being deleted.
func (t *Tenant) IsDeletingFile(id string) bool {
	return slices.ContainsFunc(t.deletingFiles, func(f DeletingFile) bool { return f.ID == id })
}

// FilesDue returns the earliest time at which a file may expire; zero means never.
func (t *Tenant) FilesDue() time.Time { return t.filesDue }

// applyFile applies a file event. It returns false for any other event.
func (t *Tenant) applyFile(seq int64, e kb.Event) bool {
	switch e := e.(type) {
	case *FileAdded:
		t.filesDue = kb.Earliest(t.filesDue, e.ExpireAt)
	case *FileDeleteRequested:
		f := e.DeletingFile
		f.Seq = seq
		t.deletingFiles = append(slices.Clip(t.deletingFiles), f)
	case *FileDeleted:
		t.deletingFiles = slices.DeleteFunc(slices.Clone(t.deletingFiles), func(f DeletingFile) bool {
			return f.ID == e.ID
		})
	case *FilesDue:
		t.filesDue = e.At
	default:
		return false
	}
	return true
}
