package service

import (
	"context"
	"slices"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
)

// bulkDocuments is the size from which a write to many documents is background work.
const bulkDocuments = 100

// PaceWrite waits until a write to so many documents may run. Its core also stands for the work of the knowledge base's
// mailbox and of the store, which cannot wait for one.
func (b *Backend) PaceWrite(ctx context.Context, documents int) (done func()) {
	if documents < bulkDocuments {
		return func() {}
	}
	return b.Gate.Hold(ctx, caller.FromContext(ctx).Principal.Tenant)
}

// pacedBytes take about two milliseconds to hash, compress and encrypt. An upload up to this size never waits.
const pacedBytes = 256 << 10

// PacedBlobs stores large uploads as background work.
type PacedBlobs struct {
	Blobs
	Gate *fair.Gate
}

// CreateBlob implements [Blobs].
func (b PacedBlobs) CreateBlob(ctx context.Context, tenant string) (storeapi.BlobWriter, error) {
	w, err := b.Blobs.CreateBlob(ctx, tenant)
	if err != nil {
		return nil, err
	}
	return &pacedWriter{BlobWriter: w, task: b.Gate.Begin(ctx, tenant, 0)}, nil
}

type pacedWriter struct {
	storeapi.BlobWriter
	task     *fair.Task
	received int
}

func (w *pacedWriter) Write(p []byte) (written int, err error) {
	if w.received += len(p); w.received <= pacedBytes {
		return w.BlobWriter.Write(p)
	}
	defer w.task.End() // the next bytes may have to come from the network

	for part := range slices.Chunk(p, pacedBytes) {
		if err := fair.Checkpoint(w.task); err != nil {
			return written, err
		}

		n, err := w.BlobWriter.Write(part)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
