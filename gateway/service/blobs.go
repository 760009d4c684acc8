package service

import (
	"context"
	"io"
	"log/slog"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// CleanupTime bounds the deletion of a blob after its request is answered.
const CleanupTime = 5 * time.Second

// StoreBlob streams body into a new blob of the caller's tenant.
func (b *Backend) StoreBlob(ctx context.Context, body io.Reader) (storeapi.BlobInfo, error) {
	w, err := b.Blobs.CreateBlob(ctx, caller.FromContext(ctx).Principal.Tenant)
	if err != nil {
		return storeapi.BlobInfo{}, err
	}
	defer w.Abort()
	if _, err := io.Copy(w, body); err != nil {
		return storeapi.BlobInfo{}, err
	}
	return w.Commit(ctx)
}

// DeleteBlobs deletes unclaimed blobs early. Garbage collection removes any that it misses within a day.
func (b *Backend) DeleteBlobs(ctx context.Context, ids ...string) {
	if len(ids) == 0 {
		return
	}
	c := caller.FromContext(ctx)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), CleanupTime)
	defer cancel()
	if err := b.Blobs.DeleteBlobs(ctx, c.Principal.Tenant, ids); err != nil {
		b.Log.WarnContext(ctx, "failed to delete blobs; garbage collection will remove them",
			slog.String("request_id", c.RequestID), slog.Any("error", err))
	}
}

// Blobs keeps the bytes of documents until a grain claims them;
// [storeapi.BlobStore] satisfies it.
type Blobs interface {
	CreateBlob(ctx context.Context, tenant string) (storeapi.BlobWriter, error)
	PutBlobs(ctx context.Context, tenant string, contents [][]byte) ([]storeapi.BlobInfo, error)
	OpenBlob(ctx context.Context, tenant, id string) (io.ReadCloser, storeapi.BlobInfo, error)
	DeleteBlobs(ctx context.Context, tenant string, ids []string) error
	// ClaimedBlobs lists the unclaimed blobs if the identity has only a tenant.
	ClaimedBlobs(ctx context.Context, id storeapi.Identity, after string, limit int) ([]string, error)
}

const (
	// QuotaCheckBytes is the size from which an upload is checked against the storage quota while it arrives. Smaller ones
	// are checked at the end, which lets a duplicate through at the limit.
	QuotaCheckBytes = 1 << 20
	// QuotaCheckTimeout bounds such a check. The upload continues without an answer, because it is checked again at the
	// end.
	QuotaCheckTimeout = 3 * time.Second
)

// CheckTenantQuota checks an upload that names no knowledge base yet against the tenant's storage quota.
func (b *Backend) CheckTenantQuota(ctx context.Context, size int64) error {
	if size < QuotaCheckBytes {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, QuotaCheckTimeout)
	defer cancel()
	_, err := b.AskTenant(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_CheckStorage{CheckStorage: &nodev1.CheckStorage{Bytes: size}}},
		"",
	)
	return KeepRejection(err)
}

// KeepRejection returns err if a quota check rejected the upload, and nil if it could not be made.
func KeepRejection(err error) error {
	if IsRejected(err) && !apierror.Is(err, apierror.ReasonUnknownOperation) {
		return err
	}
	return nil
}

// SizeLimit returns the maximum size of a tenant's document or file.
func (b *Backend) SizeLimit(t *v1.TenantLimits) int64 {
	// nodes of the first release do not report it
	return min(b.MaxUpload, max(t.GetFileBytes(), settings.DefaultFileBytes))
}
