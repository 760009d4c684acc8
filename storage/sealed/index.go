package sealed

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
	"granary.dev/granary/storage/internal/indexblock"
)

// A sealed index is a header (mark, format, random ID, plaintext size) followed by frames. The header is part
// of each frame's associated data, so frames from two indexes of the same grain cannot be mixed. With
// flagPacked in the format byte, the frames hold compressed blocks, see [Store.packShard].
const (
	indexIDLen = 16
	indexHead  = headLen + indexIDLen + 8
)

func indexAAD(id storeapi.Identity, head []byte) []byte {
	return grainAAD("index", id, string(head))
}

// SaveIndex implements storeapi.Store.
func (s *Store) SaveIndex(ctx context.Context, f storeapi.Fence, data []byte) error {
	return s.SaveIndexFrom(ctx, f, bytes.NewReader(data), int64(len(data)))
}

// SaveIndexFrom implements storeapi.Store. It encrypts the index as a stream, one frame at a time.
func (s *Store) SaveIndexFrom(ctx context.Context, f storeapi.Fence, src io.Reader, size int64) error {
	if f.Identity.Tenant == "" {
		return s.Inner.SaveIndexFrom(ctx, f, src, size)
	}
	r, err := s.sealIndex(ctx, f.Identity, src, size, 0)
	if err != nil {
		return err
	}
	return s.Inner.SaveIndexFrom(ctx, f, r, int64(indexHead)+framedSize(size))
}

// ChangeIndexShards implements storeapi.Store.
func (s *Store) ChangeIndexShards(ctx context.Context, f storeapi.Fence, c storeapi.ShardChange) error {
	// The underlying store could not tell that an encrypted block is empty.
	if err := indexblock.Check(c); err != nil {
		return err
	}
	blocks, err := s.sealIndexBlocks(ctx, f.Identity, c.PutBlocks)
	if err != nil {
		return err
	}

	sealed := make(map[string][]byte, len(c.Put))
	for name, data := range c.Put {
		var flags byte
		if s.allows(kb.FeatureCompressedShards) {
			data, flags = s.packShard(data), flagPacked
		}
		if sealed[name], err = s.sealShard(ctx, f.Identity.Shard(name), data, flags); err != nil {
			return err
		}
	}

	c.Put, c.PutBlocks = sealed, blocks
	return s.Inner.ChangeIndexShards(ctx, f, c)
}

// sealShard returns the stored form of a shard's value.
func (s *Store) sealShard(ctx context.Context, id storeapi.Identity, data []byte, flags byte) ([]byte, error) {
	size := int64(len(data))
	sealed := make([]byte, int64(indexHead)+framedSize(size))
	r, err := s.sealIndex(ctx, id, bytes.NewReader(data), size, flags)
	if err == nil {
		_, err = io.ReadFull(r, sealed)
	}
	return sealed, err
}

func (s *Store) sealIndex(
	ctx context.Context,
	id storeapi.Identity,
	src io.Reader,
	size int64,
	flags byte,
) (io.Reader, error) {
	if _, err := s.keysForWrite(ctx, id.Tenant); err != nil {
		return nil, err
	}
	head := make([]byte, headLen+indexIDLen, indexHead)
	head[0], head[1] = codec.SealedMark, formatOne|flags
	if _, err := rand.Read(head[headLen:]); err != nil {
		return nil, fmt.Errorf("sealed: number of an index: %w", err)
	}
	head = binary.LittleEndian.AppendUint64(head, uint64(size))
	r := &frameSealer{
		s:         s,
		ctx:       ctx,
		tenant:    id.Tenant,
		streamAAD: indexAAD(id, head),
		left:      frameCount(size),
		out:       head,
	}
	buf := make([]byte, min(frameSize, size))
	r.read = func() ([]byte, error) {
		plain := buf[:min(frameSize, size-r.next*frameSize)]
		if _, err := io.ReadFull(src, plain); err != nil {
			return nil, fmt.Errorf("sealed: read index to save: %w", err)
		}
		return plain, nil
	}
	return r, nil
}

// OpenIndex implements storeapi.Store. No byte is returned before its frame is authenticated.
func (s *Store) OpenIndex(ctx context.Context, id storeapi.Identity) (io.ReadCloser, error) {
	stored, err := s.Inner.OpenIndex(ctx, id)
	if err != nil {
		return nil, err
	}
	r, err := s.unsealIndex(ctx, id, stored)
	if err != nil {
		return nil, errors.Join(err, stored.Close())
	}
	return readCloser{r, stored}, nil
}

func (s *Store) unsealIndex(ctx context.Context, id storeapi.Identity, stored io.Reader) (io.Reader, error) {
	frames, flags, err := s.openIndexFrames(ctx, id, stored)
	if err != nil {
		return nil, err
	}
	if flags&flagPacked != 0 {
		return &blockReader{src: frames, codec: s.codec}, nil
	}
	return frames, nil
}

// openIndexFrames reads the header of an index. It returns the content of the frames, and the header's flags.
func (s *Store) openIndexFrames(ctx context.Context, id storeapi.Identity, stored io.Reader) (io.Reader, byte, error) {
	head := make([]byte, indexHead)
	n, err := io.ReadFull(stored, head)
	size := int64(binary.LittleEndian.Uint64(head[headLen+indexIDLen:]))
	switch {
	case err != nil && !isTruncated(err):
		return nil, 0, err
	case !codec.Sealed(head[:n]):
		return nil, 0, s.unreadable(id.Tenant, "index", errUnsealed)
	case n < indexHead || size < 0:
		return nil, 0, s.unreadable(id.Tenant, "index", errTampered)
	}

	frames := &frameReader{
		s:         s,
		ctx:       ctx,
		tenant:    id.Tenant,
		streamAAD: indexAAD(id, head),
		src:       stored,
		left:      frameCount(size),
	}
	return frames, head[1] &^ formatMask, nil
}
