package sealed

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
	"granary.dev/granary/storage/internal/indexblock"
)

// The values of shards and their blocks are re-encrypted in place, because searches read them where they are, and a
// large index takes minutes to rebuild. An index that is stored as a whole is dropped. So is a value that cannot be
// decrypted. Their grains rebuild them from chunks when they need them.

const (
	// indexBatchBytes is the size at which one commit of re-encrypted values ends. It is what the embedded store lets
	// bulk work add to a transaction.
	indexBatchBytes = 1 << 20
	// indexBatchesPerPage ends a page of large values early, so that a call keeps to its time limit.
	indexBatchesPerPage = 32
)

// indexRow is a row that SealedIndexes has listed.
type indexRow storeapi.SealedRow

func (r indexRow) identity(tenant string) storeapi.Identity {
	return storeapi.Identity{Kind: r.At[0], Tenant: tenant, ID: r.At[1]}
}

// isWholeIndex reports whether the row is neither a value of a shard nor a block, see [storeapi.Identity.Shard].
func (r indexRow) isWholeIndex() bool { return !strings.Contains(r.At[0], "/") }

func (r indexRow) blockName() (name string, isBlock bool) {
	name, isMarked := indexblock.Name(r.At[1])
	return name, isMarked && !r.isWholeIndex()
}

// usesOldKey reports whether the row's leading bytes name a key other than the primary.
func (r indexRow) usesOldKey(k *keys) bool {
	if _, isBlock := r.blockName(); isBlock {
		return k.usesOldKey(r.Data)
	}

	const keyOffset = indexHead + frameHead
	hasFrame := codec.Sealed(r.Data) && len(r.Data) >= keyOffset+keyIDLen
	return hasFrame && !bytes.HasPrefix(r.Data[keyOffset:], k.prefix())
}

// resealIndexes handles one page of index rows. It returns less than page only if no rows follow.
func (s *Store) resealIndexes(ctx context.Context, k *keys, p *passCursor, out *Reencryption, page int) (int, error) {
	list, err := s.SealedIndexes(ctx, k.tenant, p.After, page)
	if err != nil {
		return 0, err
	}

	var batch []storeapi.SealedRow
	var size, batches int
	for _, row := range list {
		out.Seen++
		p.After = row.Key

		switch {
		case !indexRow(row).usesOldKey(k):
		case indexRow(row).isWholeIndex():
			if err := s.dropIndex(ctx, k, row, out); err != nil {
				return 0, err
			}
		default:
			batch, size = append(batch, row), size+row.Size
		}
		if size < indexBatchBytes {
			continue
		}

		if err := s.resealIndexBatch(ctx, k, batch, out); err != nil {
			return 0, err
		}
		batch, size = nil, 0
		if batches++; batches == indexBatchesPerPage {
			return page, nil
		}
	}
	return len(list), s.resealIndexBatch(ctx, k, batch, out)
}

// dropIndex counts the row as re-encrypted, because it no longer needs an old key.
func (s *Store) dropIndex(ctx context.Context, k *keys, row storeapi.SealedRow, out *Reencryption) error {
	err := s.DropIndex(ctx, k.tenant, row)
	if err == nil {
		out.Sealed++
	}
	return err
}

// resealIndexBatch re-encrypts values of shards and blocks, and stores them together.
func (s *Store) resealIndexBatch(ctx context.Context, k *keys, rows []storeapi.SealedRow, out *Reencryption) error {
	if len(rows) == 0 {
		return nil
	}
	values, err := s.SealedShards(ctx, k.tenant, rows)
	if err != nil {
		return err
	}

	var fresh []storeapi.SealedRow
	for i, row := range rows {
		if values[i] == nil { // replaced or deleted since it was listed
			continue
		}

		data, err := s.resealIndexValue(ctx, k.tenant, indexRow(row), values[i])
		if isCorrupt(k, err) {
			err = s.dropIndex(ctx, k, row, out)
		} else if err == nil {
			row.Data = data
			fresh = append(fresh, row)
		}
		if err != nil {
			return fmt.Errorf("index %q: %w", row.Key, err)
		}
	}

	replaced, err := s.PutSealedShards(ctx, k.tenant, fresh)
	out.Sealed += int64(replaced)
	return err
}

// resealIndexValue decrypts a block or a shard's value, and encrypts it again. It uses the tenant's current keys and
// not those of the pass. Otherwise a value that was written after a further rotation would be dropped as unreadable.
func (s *Store) resealIndexValue(ctx context.Context, tenant string, row indexRow, stored []byte) ([]byte, error) {
	id := row.identity(tenant)
	name, isBlock := row.blockName()
	if !isBlock {
		return s.resealShard(ctx, id, stored)
	}

	aad := newIndexBlockAAD(id).of(name)
	plain, err := s.unseal(ctx, tenant, stored, aad)
	if err != nil {
		return nil, err
	}
	k, err := s.keyCache.get(ctx, tenant)
	if err != nil {
		return nil, s.failedToLoad(tenant, indexBlockKind, err)
	}
	return s.seal(k, plain, false, aad)
}

// resealShard re-encrypts the frames of a shard's value. What is compressed in them stays so.
func (s *Store) resealShard(ctx context.Context, id storeapi.Identity, stored []byte) ([]byte, error) {
	frames, flags, err := s.openIndexFrames(ctx, id, bytes.NewReader(stored))
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(frames)
	if err != nil {
		return nil, err
	}
	return s.sealShard(ctx, id, content, flags)
}
