package transfer

import (
	"fmt"
	"io"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service/content"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// A tenant's archive stores files like a knowledge base's documents, with their own fields as metadata.
const (
	metaPurpose = "purpose"
	metaCreator = "creator"
)

// exportFiles writes the files of the caller's tenant, if there are any.
func (s archives) exportFiles(e *exporter, w *archive.TenantWriter) error {
	var part *archive.Writer
	var erased int64
	f, after := content.ArchivedFiles(s.Backend), ""
	h, err := readHolders(e.ctx, s.Backend, time.Now())
	if err != nil {
		return err
	}

	for {
		page, err := f.ListFiles(e.ctx, &v1.ListFilesRequest{PageSize: archive.PageSize, PageToken: after})
		if err != nil {
			return err
		}
		if part == nil {
			if len(page.GetFiles()) == 0 {
				return nil
			}
			if part, err = w.Files(time.Now().UTC()); err != nil {
				return err
			}
		}
		var lines []archive.Document
		for _, is := range page.GetFiles() {
			stored, err := f.Find(e.ctx, is.GetName())
			there := err == nil
			if there {
				there, err = e.source(part, &nodev1.SourceRef{Blob: stored.Blob, Sha256: stored.SHA256})
			}
			switch {
			case err != nil && !apierror.Is(err, apierror.ReasonFileNotFound):
				return err
			case !there:
				erased++
			default:
				if stored.By, err = h.exportAuthor(e.ctx, s.Backend, stored.By, stored.Created); err != nil {
					return err
				}
				lines = append(lines, archivedFile(stored))
			}
		}
		if err := part.Documents(lines); err != nil {
			return err
		}
		if after = page.GetNextPageToken(); after == "" {
			return w.End(part, erased)
		}
	}
}

func archivedFile(f tenant.File) archive.Document {
	return archive.Document{
		ID:          f.ID,
		DisplayName: f.Name,
		MediaType:   f.MediaType,
		SHA256:      f.SHA256,
		Size:        f.Size,
		ExpireTime:  f.ExpireAt,
		CreateTime:  f.Created,
		Metadata:    map[string]string{metaPurpose: f.Purpose, metaCreator: f.By},
	}
}

// fileImporter imports the files of a tenant's archive. It is the sink of their part.
type fileImporter struct {
	im    *tenantImporter
	blobs map[string]storeapi.BlobInfo // by hash; nil when nothing is stored
	used  map[string]bool              // those claimed by a file
	list  []archive.Document
	bytes int64
	next  int64 // size at which the quota is checked next
}

// Header implements archive.Sink.
func (fi *fileImporter) Header(archive.Header) error { return nil }

// Tables implements archive.Sink.
func (fi *fileImporter) Tables(archive.Tables) error {
	return rpc.Invalid(apierror.ReasonArchiveInvalid, "data",
		"The files section of the archive must not contain declarations of tables.")
}

// TestQuestions implements archive.Sink.
func (fi *fileImporter) TestQuestions(archive.TestQuestions) error {
	return rpc.Invalid(apierror.ReasonArchiveInvalid, "data",
		"The files section of the archive must not contain test questions.")
}

// Feedback implements archive.Sink.
func (fi *fileImporter) Feedback(archive.Feedback) error {
	return rpc.Invalid(apierror.ReasonArchiveInvalid, "data",
		"The files section of the archive must not contain feedback.")
}

// Source implements archive.Sink.
func (fi *fileImporter) Source(sha string, size int64, r io.Reader) error {
	if fi.im.spec.GetValidateOnly() {
		_, err := io.Copy(io.Discard, r)
		return err
	}
	fi.bytes += size
	if fi.bytes >= fi.next {
		fi.next = 2 * fi.bytes
		if err := fi.im.CheckTenantQuota(fi.im.ctx, fi.bytes); err != nil {
			return err
		}
	}
	info, err := fi.im.StoreBlob(fi.im.ctx, r)
	if err == nil {
		fi.blobs[sha] = info
	}
	return err
}

// Document implements archive.Sink.
func (fi *fileImporter) Document(d archive.Document) error {
	if d.SHA256 == "" || !documentID.MatchString(d.ID) {
		return rpc.Invalid(apierror.ReasonArchiveInvalid, "data", "%.128q is not a valid file.", d.ID)
	}
	if !d.ExpireTime.IsZero() && !d.ExpireTime.After(time.Now()) {
		return nil
	}
	fi.list = append(fi.list, d)
	return fi.im.Validate(fileSpecOf(d))
}

func fileSpecOf(d archive.Document) *v1.FileSpec {
	spec := &v1.FileSpec{DisplayName: d.DisplayName, MediaType: d.MediaType, Purpose: d.Metadata[metaPurpose]}
	if !d.ExpireTime.IsZero() {
		spec.Expiration = &v1.FileSpec_ExpireTime{ExpireTime: timestamppb.New(d.ExpireTime)}
	}
	return spec
}

// keep creates the files that the tenant lacks.
func (fi *fileImporter) keep() error {
	if fi.im.spec.GetValidateOnly() {
		return nil
	}
	f := content.ArchivedFiles(fi.im.Backend)
	for _, d := range fi.list {
		_, err := f.Find(fi.im.ctx, d.ID)
		if apierror.Is(err, apierror.ReasonFileNotFound) {
			err = fi.add(d)
		}
		if err != nil {
			return err
		}
		fi.im.files[d.ID] = true
	}
	return nil
}

func (fi *fileImporter) add(d archive.Document) error {
	blob := fi.blobs[d.SHA256]
	if fi.used[d.SHA256] { // each file has its own bytes
		r, _, err := fi.im.Blobs.OpenBlob(fi.im.ctx, caller.FromContext(fi.im.ctx).Principal.Tenant, blob.ID)
		if err != nil {
			return err
		}
		defer func() { _ = r.Close() }()
		if blob, err = fi.im.StoreBlob(fi.im.ctx, r); err != nil {
			return err
		}
	}
	fi.used[d.SHA256] = true

	creator, err := fi.im.holders.importAuthor(fi.im.ctx, fi.im.Backend, d.Metadata[metaCreator])
	if err != nil {
		return err
	}
	h, err := caller.NewHeader(fi.im.ctx, "")
	if err != nil {
		return err
	}
	h.Method = granaryv1connect.ArchiveServiceImportTenantProcedure[1:]
	h.IdempotencyKey = fmt.Sprintf("file/%s/%s", d.ID, fi.im.key)
	_, err = fi.im.AskTenantWith(
		fi.im.ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_AddFile{AddFile: &nodev1.AddFile{
			Spec:   fileSpecOf(d),
			Source: &nodev1.SourceRef{Blob: blob.ID, SizeBytes: blob.Size, Sha256: blob.SHA256},
			Archived: &v1.File{
				Name:       rpc.FilesPrefix + d.ID,
				CreateTime: timestamppb.New(d.CreateTime),
				Creator:    creator,
			},
		}}},
		h,
	)
	return err
}

// kept returns the blobs of the files that this import created, by hash.
func (fi *fileImporter) kept() map[string]storeapi.BlobInfo {
	out := make(map[string]storeapi.BlobInfo)
	for sha := range fi.used {
		out[sha] = fi.blobs[sha]
	}
	return out
}

// clean deletes the unclaimed blobs.
func (fi *fileImporter) clean() {
	var ids []string
	for sha, info := range fi.blobs {
		if !fi.used[sha] {
			ids = append(ids, info.ID)
		}
	}
	fi.im.DeleteBlobs(fi.im.ctx, ids...)
}
