// Package smallblob is the code that the stores share to write and read many small blobs in one statement.
package smallblob

import (
	"context"
	"crypto/sha256"
	"encoding/hex"

	"github.com/google/uuid"

	"granary.dev/granary/internal/domain/storeapi"
)

// Store is the part of a store that this package uses.
type Store interface {
	storeapi.SealedStore
	CreateBlob(ctx context.Context, tenant string) (storeapi.BlobWriter, error)
}

// Encoder writes the stored form of content into to, whose ID is already set.
type Encoder func(to *Buffer, content []byte) (storeapi.BlobInfo, error)

// Plain is the Encoder of a store without encryption.
func Plain(to *Buffer, content []byte) (storeapi.BlobInfo, error) {
	to.Blob.Size, to.Blob.SHA256, to.Blob.Data = int64(len(content)), checksum(content), content
	return to.Blob.BlobInfo, nil
}

func checksum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// Put implements [storeapi.BlobStore.PutBlobs]. The ids of small blobs ascend, so that they share index pages.
func Put(
	ctx context.Context,
	s Store,
	tenant string,
	contents [][]byte,
	encode Encoder,
) (infos []storeapi.BlobInfo, err error) {
	infos = make([]storeapi.BlobInfo, len(contents))
	small := make([]storeapi.SmallBlob, 0, len(contents))
	for i, content := range contents {
		if len(content) > storeapi.MaxSmallBlob {
			infos[i], err = stream(ctx, s, tenant, content)
		} else {
			var to Buffer
			to.Blob.ID = uuid.Must(uuid.NewV7()).String()
			infos[i], err = encode(&to, content)
			small = append(small, to.Blob)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := s.PutSmallBlobs(ctx, tenant, small); err != nil {
		return nil, err
	}
	return infos, nil
}

func stream(ctx context.Context, s Store, tenant string, content []byte) (storeapi.BlobInfo, error) {
	w, err := s.CreateBlob(ctx, tenant)
	if err != nil {
		return storeapi.BlobInfo{}, err
	}
	defer w.Abort()
	if _, err := w.Write(content); err != nil {
		return storeapi.BlobInfo{}, err
	}
	return w.Commit(ctx)
}

// Read implements [storeapi.BlobStore.ReadBlobs] for a store without encryption.
func Read(ctx context.Context, s Store, tenant string, ids []string) (map[string][]byte, error) {
	blobs, err := s.SmallBlobs(ctx, tenant, ids)
	out := make(map[string][]byte, len(blobs))
	for _, b := range blobs {
		if checksum(b.Data) == b.SHA256 {
			out[b.ID] = b.Data
		}
	}
	return out, err
}

// Buffer is a [storeapi.SealedBlobWriter] that keeps its blob in memory.
type Buffer struct{ Blob storeapi.SmallBlob }

// Write implements io.Writer.
func (b *Buffer) Write(p []byte) (int, error) {
	b.Blob.Data = append(b.Blob.Data, p...)
	return len(p), nil
}

// ID implements storeapi.SealedBlobWriter.
func (b *Buffer) ID() string { return b.Blob.ID }

// CommitSealed implements storeapi.SealedBlobWriter.
func (b *Buffer) CommitSealed(_ context.Context, size int64, note []byte) error {
	b.Blob.Size, b.Blob.Note = size, note
	return nil
}

// Abort implements storeapi.SealedBlobWriter.
func (*Buffer) Abort() {}
