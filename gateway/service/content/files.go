package content

import (
	"context"
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Files serves granary.v1.FileService. The tenant's grain decides writes; reads go to the store.
type Files struct {
	documents
	withPrivate bool // an admin of the tenant also gets the private files of others
}

// auditPrivateFile is the reason in the audit record of a call that reads a private file with include_private.
const auditPrivateFile = "PRIVATE_FILE"

// storedFiles is how many files are read at a time, for a list.
const storedFiles = 500

// CreateFile implements the service.
func (s Files) CreateFile(ctx context.Context, req *v1.CreateFileRequest) (*v1.CreateFileResponse, error) {
	if len(req.GetUploadTokens()) > 0 && len(req.GetData()) > 0 {
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "data",
			"Set either inline bytes or uploads for a file, not both.")
	}
	if len(req.GetUploadTokens()) == 0 {
		blob, err := s.StoreBlob(ctx, strings.NewReader(string(req.GetData())))
		if err != nil {
			return nil, err
		}
		f, err := s.keep(ctx, req.GetSpec(), blob)
		return &v1.CreateFileResponse{File: f}, err
	}
	var parts []uploadPart
	var used []string
	for _, token := range req.GetUploadTokens() {
		upload, err := s.uploads().open(caller.FromContext(ctx).Principal, token, time.Now())
		if err != nil {
			return nil, err
		}
		parts, used = append(parts, upload.Parts...), append(used, upload.ids()...)
	}
	size := uploadToken{Parts: parts}.size()
	if _, err := s.checkSize(ctx, size); err != nil {
		return nil, err
	}
	if err := s.CheckTenantQuota(ctx, size); err != nil {
		return nil, err
	}
	body := &partsReader{ctx: ctx, blobs: s.Blobs, tenant: caller.FromContext(ctx).Principal.Tenant, parts: parts}
	defer func() { _ = body.Close() }()
	blob, err := s.StoreBlob(ctx, body)
	if err != nil {
		return nil, err
	}
	f, err := s.keep(ctx, req.GetSpec(), blob)
	if err != nil {
		return nil, err
	}
	if h, err := caller.NewHeader(ctx, req.GetSpec().GetRequestId()); err == nil && h.GetIdempotencyKey() == "" {
		s.DeleteBlobs(ctx, used...) // a request with an idempotency key may need them for a retry
	}
	return &v1.CreateFileResponse{File: f}, nil
}

// UploadFile implements the service. A client may send the file's purpose last.
func (s Files) UploadFile(
	ctx context.Context,
	stream granaryv1connect.FileServiceUploadFileServerStream,
) (*v1.UploadFileResponse, error) {
	var spec *v1.FileSpec
	blob, err := s.receiveFile(ctx, func() ([]byte, error) {
		msg, err := stream.Receive()
		if err == nil && msg.GetSpec() != nil {
			if spec != nil {
				return nil, rpc.Invalid(apierror.ReasonUploadInvalid, "spec",
					"An upload must have exactly one spec message. All other messages must be data.")
			}
			spec = msg.GetSpec()
		}
		return msg.GetData(), err
	})
	if err != nil {
		return nil, err
	}
	if spec == nil {
		s.DeleteBlobs(ctx, blob.ID)
		return nil, rpc.Invalid(apierror.ReasonUploadInvalid, "spec", "The upload ended without a spec message.")
	}
	f, err := s.keep(ctx, spec, blob)
	return &v1.UploadFileResponse{File: f}, err
}

// UploadPart implements the service. As with AppendUpload, the part is an unclaimed blob and the token holds all state.
func (s Files) UploadPart(
	ctx context.Context,
	stream granaryv1connect.FileServiceUploadPartServerStream,
) (*v1.UploadPartResponse, error) {
	blob, err := s.receiveFile(ctx, func() ([]byte, error) {
		msg, err := stream.Receive()
		return msg.GetData(), err
	})
	if err != nil {
		return nil, err
	}
	upload := s.uploads().start(caller.FromContext(ctx).Principal, time.Now())
	upload.Parts = []uploadPart{newPart(blob)}
	token, err := s.uploads().seal(upload)
	return &v1.UploadPartResponse{UploadToken: token, SizeBytes: blob.Size}, err
}

// receiveFile writes a client's stream into a blob, within the storage quota.
func (s Files) receiveFile(ctx context.Context, next func() ([]byte, error)) (storeapi.BlobInfo, error) {
	asked := int64(service.QuotaCheckBytes)
	return s.receive(ctx, next, func(ctx context.Context, size int64) error {
		if size < asked {
			return nil
		}
		asked = 2 * size
		return s.CheckTenantQuota(ctx, size)
	})
}

// keep makes the tenant claim a stored blob as a file.
func (s Files) keep(ctx context.Context, spec *v1.FileSpec, blob storeapi.BlobInfo) (*v1.File, error) {
	// After a long upload, this call gets the default timeout.
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	key := rpc.TakeRequestID(&spec.RequestId)
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_AddFile{AddFile: &nodev1.AddFile{
		Spec:   spec,
		Source: &nodev1.SourceRef{Blob: blob.ID, SizeBytes: blob.Size, Sha256: blob.SHA256},
	}}}, key)
	if service.IsRejected(err) {
		s.DeleteBlobs(ctx, blob.ID)
	}
	if err != nil {
		return nil, err
	}
	f, err := tenant.ReadFile(reply.GetFile())
	if err != nil {
		return nil, rpc.ErrReply
	}
	return service.FileProto(f), nil
}

// Find finds a file that the caller may view.
func (s Files) Find(ctx context.Context, name string) (tenant.File, error) {
	id := strings.TrimPrefix(name, rpc.FilesPrefix)
	list, err := s.read(ctx, func(tenant string) ([]storeapi.File, error) {
		return s.FileStore.Files(ctx, tenant, []string{id})
	})
	if err == nil && len(list) == 0 {
		err = tenant.NoFile(id)
	}
	if err != nil {
		return tenant.File{}, err
	}
	return list[0], nil
}

// read returns those of the stored files that the caller may view and that have not expired.
func (s Files) read(ctx context.Context, from func(tenant string) ([]storeapi.File, error)) ([]tenant.File, error) {
	if s.FileStore == nil {
		return nil, nil
	}
	p := caller.FromContext(ctx).Principal
	rows, err := from(p.Tenant)
	var out []tenant.File
	for _, row := range rows {
		f, broken := tenant.ReadFile(row.Data)
		if broken != nil {
			return nil, broken
		}
		if f.Unexpired(time.Now()) && s.mayView(p, f) {
			out = append(out, f)
		}
	}
	return out, err
}

func (s Files) mayView(p caller.Principal, f tenant.File) bool {
	if s.withPrivate && tenant.AllowsTenant(p.Grants, tenant.RoleAdmin) {
		return true
	}
	if since := p.Person.GetSubjectSince(); since != nil && f.IsPrivate() && f.Created.Before(since.AsTime()) {
		return false
	}

	isOwn := slices.Contains(p.Person.GetSubjects(), f.By) // also from before their account was linked
	return isOwn || f.Allows(p.Subject, p.Grants, tenant.RoleViewer)
}

// findAsked is [Files.Find] for a request that may include private files. The audit log records that.
func (s Files) findAsked(ctx context.Context, name string, withPrivate bool) (tenant.File, error) {
	s.withPrivate = withPrivate
	f, err := s.Find(ctx, name)
	if call := caller.FromContext(ctx); withPrivate && f.IsPrivate() {
		call.Bypass = auditPrivateFile
	}
	return f, err
}

// GetFile implements the service.
func (s Files) GetFile(ctx context.Context, req *v1.GetFileRequest) (*v1.GetFileResponse, error) {
	f, err := s.findAsked(ctx, req.GetName(), req.GetIncludePrivate())
	if err != nil {
		return nil, err
	}
	return &v1.GetFileResponse{File: service.FileProto(f)}, nil
}

// ListFiles implements the service.
func (s Files) ListFiles(ctx context.Context, req *v1.ListFilesRequest) (*v1.ListFilesResponse, error) {
	after := strings.TrimPrefix(req.GetAfter(), rpc.FilesPrefix)
	if t := req.GetPageToken(); t != "" {
		id, err := base64.RawURLEncoding.DecodeString(t)
		if err != nil || len(id) < 2 || id[0] != 'f' {
			return nil, rpc.InvalidPageToken()
		}
		after = string(id[1:])
	}
	size := int(req.GetPageSize())
	if size == 0 {
		size = 50
	}
	out := &v1.ListFilesResponse{}
	q := storeapi.FileQuery{
		After:    after,
		Backward: req.GetOrder() == v1.ListOrder_LIST_ORDER_NEWEST_FIRST,
		Limit:    storedFiles,
	}
	for more := true; more; {
		list, err := s.read(ctx, func(tenant string) ([]storeapi.File, error) {
			rows, err := s.FileStore.ListFiles(ctx, tenant, q)
			if more = len(rows) == q.Limit; len(rows) > 0 {
				q.After = rows[len(rows)-1].ID
			}
			return rows, err
		})
		if err != nil {
			return nil, err
		}
		more = more && s.FileStore != nil
		for _, f := range list {
			if req.GetPurpose() != "" && f.Purpose != req.GetPurpose() {
				continue
			}
			if n := len(out.GetFiles()); n == size {
				last := strings.TrimPrefix(out.GetFiles()[n-1].GetName(), rpc.FilesPrefix)
				out.NextPageToken = base64.RawURLEncoding.EncodeToString([]byte("f" + last))
				return out, nil
			}
			out.Files = append(out.Files, service.FileProto(f))
		}
	}
	return out, nil
}

// DownloadFile implements the service.
func (s Files) DownloadFile(
	ctx context.Context,
	req *v1.DownloadFileRequest,
	stream granaryv1connect.FileServiceDownloadFileServerStream,
) error {
	f, err := s.findAsked(ctx, req.GetName(), req.GetIncludePrivate())
	if err != nil {
		return err
	}
	body, _, err := s.Blobs.OpenBlob(ctx, caller.FromContext(ctx).Principal.Tenant, f.Blob)
	if err == nil {
		defer func() { _ = body.Close() }()
		err = sendPieces(ctx, body, func(piece []byte, first bool) error {
			next := &v1.DownloadFileResponse{Data: piece}
			if first {
				next.File = service.FileProto(f)
			}
			return stream.Send(next)
		})
	}
	if errors.Is(err, storeapi.ErrNotFound) {
		return tenant.NoFile(f.ID) // deleted since it was looked up
	}
	return err
}

// DeleteFile implements the service.
func (s Files) DeleteFile(ctx context.Context, req *v1.DeleteFileRequest) (*emptypb.Empty, error) {
	key := rpc.TakeRequestID(&req.RequestId)
	req.Name = rpc.FilesPrefix + strings.TrimPrefix(req.GetName(), rpc.FilesPrefix)
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_DeleteFile{DeleteFile: req}}, key)
	return &emptypb.Empty{}, rpc.Check(reply.GetDone(), err)
}

// ArchivedFiles returns the service for a tenant's archive, which would lose the private files if it left them out.
func ArchivedFiles(b *service.Backend) Files {
	return Files{documents: documents{b}, withPrivate: true}
}
