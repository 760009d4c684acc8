package kb

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// File is a file of the tenant, which is in no knowledge base by itself. A tenant may have
// any number, so that its state knows none of them: they are rows beside its events.
type File struct {
	ID        string    `json:"id"` // also that of documents that are made of it
	Name      string    `json:"name,omitempty"`
	Purpose   string    `json:"purpose,omitempty"`
	MediaType string    `json:"media_type,omitempty"`
	Size      int64     `json:"size,omitempty"` // bytes
	SHA256    string    `json:"sha256,omitempty"`
	Blob      string    `json:"blob"`
	Created   time.Time `json:"created"`
	ExpireAt  time.Time `json:"expire_at,omitzero"` // the zero time: never
	By        string    `json:"by,omitempty"`       // who brought it
}

// LeavingFile is a file that is being deleted: documents may still be made of it.
type LeavingFile struct {
	ID      string    `json:"id"`
	Blob    string    `json:"blob"`
	Size    int64     `json:"size,omitempty"`
	By      string    `json:"by,omitempty"` // who asked
	At      time.Time `json:"at"`
	Expired bool      `json:"expired,omitempty"` // its time was over
	Seq     int64     `json:"seq,omitempty"`     // of the event that asked
}

// Events of files.
type (
	// FileAdded keeps a file.
	FileAdded struct{ File }
	// FileDeleteRequested ends it: nobody can use it from here on.
	FileDeleteRequested struct{ LeavingFile }
	// FileDeleted says that its documents are found no more, and that its bytes are erased.
	FileDeleted struct {
		ID      string `json:"id"`
		Receipt string `json:"receipt,omitempty"` // name of the proof
	}
	// FilesDue says when the time of the next file is over; the zero time: of none.
	FilesDue struct {
		At time.Time `json:"at,omitzero"`
	}
)

// Type names; see [Event].
func (*FileAdded) Type() string { return "tenant.file_added" }

// Type implements Event.
func (*FileDeleteRequested) Type() string { return "tenant.file_delete_requested" }

// Type implements Event.
func (*FileDeleted) Type() string { return "tenant.file_deleted" }

// Type implements Event.
func (*FilesDue) Type() string { return "tenant.files_due" }

// ReadFile reads the stored form of a file: that of the event which added it.
func ReadFile(data []byte) (File, error) {
	var f File
	if err := json.Unmarshal(data, &f); err != nil {
		return File{}, fmt.Errorf("kb: decode a file: %w", err)
	}
	return f, nil
}

// There reports whether the file's time is not over.
func (f File) There(now time.Time) bool { return f.ExpireAt.IsZero() || f.ExpireAt.After(now) }

// Allows reports whether somebody may use the file: who has the role in the whole tenant,
// and who brought it.
func (f File) Allows(principal string, grants []Grant, need Role) bool {
	return f.By == principal && principal != "" || AllowsTenant(grants, need)
}

// NoFile says that a file is not there, or that the caller may not know of it.
func NoFile(id string) *Error {
	return Errorf(CodeNotFound, ReasonFileNotFound, "file %q does not exist", id).With("file", "files/"+id)
}

// AddFile decides to keep a file. Whether there is room for it is for others to say.
func (t *Tenant) AddFile(f File) ([]Event, error) {
	switch {
	case !ValidDocumentID(f.ID):
		return nil, Errorf(CodeInvalidArgument, ReasonRequestInvalid, "%q is not a valid file id", f.ID)
	case !f.There(f.Created):
		return nil, invalidField("spec.expire_time", "must be in the future")
	}
	return []Event{&FileAdded{f}}, nil
}

// DeleteFile decides the end of a file that is there.
func (t *Tenant) DeleteFile(f File, by string, at time.Time) Event {
	return &FileDeleteRequested{LeavingFile{ID: f.ID, Blob: f.Blob, Size: f.Size, By: by, At: at, Expired: !f.There(at)}}
}

// LeavingFiles are those that are being deleted, the oldest first. It is read only.
func (t *Tenant) LeavingFiles() []LeavingFile { return t.leaving }

// Leaving reports whether a file is being deleted.
func (t *Tenant) Leaving(id string) bool {
	return slices.ContainsFunc(t.leaving, func(f LeavingFile) bool { return f.ID == id })
}

// FilesDue is when the time of some file may be over; the zero time: never.
func (t *Tenant) FilesDue() time.Time { return t.filesDue }

// applyFile folds an event of the tenant's files; false when it is none.
func (t *Tenant) applyFile(seq int64, e Event) bool {
	switch e := e.(type) {
	case *FileAdded:
		if !e.ExpireAt.IsZero() && (t.filesDue.IsZero() || e.ExpireAt.Before(t.filesDue)) {
			t.filesDue = e.ExpireAt
		}
	case *FileDeleteRequested:
		f := e.LeavingFile
		f.Seq = seq
		t.leaving = append(slices.Clip(t.leaving), f)
	case *FileDeleted:
		t.leaving = slices.DeleteFunc(slices.Clone(t.leaving), func(f LeavingFile) bool { return f.ID == e.ID })
	case *FilesDue:
		t.filesDue = e.At
	default:
		return false
	}
	return true
}

// Stored is how many bytes of a source the knowledge base stores itself: those of a file are
// the tenant's.
func (s Source) Stored() int64 {
	if s.File != "" {
		return 0
	}
	return s.Size
}

// keepsFile has a document that is made of a file keep its bytes: it goes with the file, and
// could not if it had others.
func (d *Document) keepsFile(r *AddRequest) error {
	switch {
	case d.Source.File == "" || r.Source.File != "":
		return nil
	case r.Source.SHA256 == "" || r.Source.SHA256 != d.Source.SHA256:
		return stateError(d, "was created from a file, so its content cannot be replaced; delete it first")
	}
	r.Source = d.Source
	return nil
}

// DropFile decides the deletion of the document that is made of a file.
func (k *KB) DropFile(id, by string, expired bool) []Event {
	d := k.Document(id)
	if k.phase != PhaseActive || d == nil || d.State == StateDeleting || d.Source.File != id {
		return nil
	}
	return []Event{&DocumentDeleteRequested{ID: id, By: by, Expired: expired}}
}
