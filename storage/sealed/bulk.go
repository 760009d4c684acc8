package sealed

import (
	"bytes"
	"context"
	"io"
	"slices"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/smallblob"
)

// PutBlobs implements storeapi.BlobStore.
func (s *Store) PutBlobs(ctx context.Context, tenant string, contents [][]byte) ([]storeapi.BlobInfo, error) {
	if tenant == "" {
		return s.Inner.PutBlobs(ctx, tenant, contents)
	}
	k, err := s.keysForWrite(ctx, tenant)
	if err != nil {
		return nil, err
	}
	return smallblob.Put(
		ctx,
		s,
		tenant,
		contents,
		func(to *smallblob.Buffer, content []byte) (storeapi.BlobInfo, error) {
			w := s.newBlobWriter(ctx, k, tenant, to)
			if _, err := w.Write(content); err != nil {
				return storeapi.BlobInfo{}, err
			}
			return w.Commit(ctx)
		},
	)
}

// ReadBlobs implements storeapi.BlobStore.
func (s *Store) ReadBlobs(ctx context.Context, tenant string, ids []string) (map[string][]byte, error) {
	blobs, err := s.SmallBlobs(ctx, tenant, ids)
	out := make(map[string][]byte, len(blobs))
	for _, b := range blobs {
		if data, err := s.openSmall(ctx, tenant, b); err == nil {
			out[b.ID] = data
		}
	}
	return out, err
}

func (s *Store) openSmall(ctx context.Context, tenant string, b storeapi.SmallBlob) ([]byte, error) {
	note, err := s.blobInfo(ctx, tenant, b.ID, b.Note)
	if err != nil {
		return nil, err
	}

	var r io.Reader = &frameReader{
		s:         s,
		ctx:       ctx,
		tenant:    tenant,
		streamAAD: blobAAD(tenant, b.ID),
		src:       bytes.NewReader(b.Data),
		left:      frameCount(note.framed),
	}
	if note.inBlocks {
		r = &blockReader{src: r, codec: s.codec}
	}
	return io.ReadAll(r)
}

// AddAttempts implements storeapi.ChunkStore.
func (s *Store) AddAttempts(
	ctx context.Context,
	f storeapi.Fence,
	sc storeapi.Scope,
	attempts []storeapi.AttemptChunks,
) (err error) {
	attempts = slices.Clone(attempts)
	for i, a := range attempts {
		if attempts[i].Chunks, err = s.sealChunks(ctx, sc, a.ID, a.Chunks); err != nil {
			return err
		}
	}
	return s.Inner.AddAttempts(ctx, f, storedScope(sc), attempts)
}
