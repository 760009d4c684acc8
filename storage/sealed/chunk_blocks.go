package sealed

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"

	"granary.dev/granary/internal/domain/storeapi"
)

// One chunk is too short to compress well. A block seals consecutive chunks of an attempt together, in the row
// of the first one, whose ordinal is a multiple of blockChunks. The others keep their rows, without text.
//
// A block is the number of its chunks (u8), their hashes, and then, compressed, each one's [encodeChunk],
// layout and model, all length-prefixed.
const (
	// blockChunks is part of the stored format: readers compute the row of a block from it.
	blockChunks = 8
	// maxBlockBytes of text compress to under half a page of PostgreSQL. Larger blocks would waste the rest of
	// their page, and each hit decompresses a whole one.
	maxBlockBytes = 7 << 10
)

// writesBlocks reports whether the chunks of a scope are stored in blocks. Only scopes of format 3 have short
// keys. A single node has no replicas or archived log to pay for, and prefers the cheaper read.
func (s *Store) writesBlocks(sc storeapi.Scope) bool {
	return !s.keyCache.cfg.SingleNode && sc.HasShortKeys()
}

// blockAt returns the chunks at the start of a list that form a block, or nil.
func blockAt(chunks []storeapi.Chunk) []storeapi.Chunk {
	n, size := 0, 0
	for ; n < min(len(chunks), blockChunks); n++ {
		c := &chunks[n]
		size += len(c.Text)
		if c.Ordinal != firstOfBlock(chunks[0].Ordinal)+n || size > maxBlockBytes || !isSHA256(c.Hash) {
			break
		}
	}
	if n < 2 {
		return nil
	}
	return chunks[:n]
}

func firstOfBlock(ordinal int) int { return ordinal - ordinal%blockChunks }

func (s *Store) sealBlock(k *keys, chunks []storeapi.Chunk, at []byte) ([]byte, error) {
	head, texts := []byte{byte(len(chunks))}, []byte(nil)
	for _, c := range chunks {
		head, _ = hex.AppendDecode(head, []byte(c.Hash)) // checked by blockAt
		c.Hash = ""
		encoded := encodeChunk(&c)
		texts = append(binary.AppendUvarint(texts, uint64(len(encoded))), encoded...)
		texts = appendText(appendText(texts, c.Layout), c.Model)
	}
	return s.sealWithFlags(k, s.codec.Deflate(head, texts), false, at, flagBlock)
}

// inBlock reports whether a stored chunk's text is in a block.
func inBlock(c *storeapi.Chunk) bool {
	return c.Text == "" || len(c.Text) >= headLen && c.Text[1]&flagBlock != 0
}

// chunkBlock is a decrypted and decompressed block.
type chunkBlock struct{ hashes, texts []byte }

func (s *Store) openBlock(
	ctx context.Context,
	sc storeapi.Scope,
	first storeapi.ChunkRef,
	stored string,
) (b chunkBlock, err error) {
	plain, err := s.unseal(ctx, sc.Tenant, []byte(stored), chunkAAD(sc, first.Attempt, first.Ordinal))
	if err != nil {
		return b, err
	}
	if stored[1]&flagBlock != 0 && len(plain) > 0 && len(plain) > int(plain[0])*sha256.Size {
		b.hashes = plain[1:][:int(plain[0])*sha256.Size]
		if b.texts, err = s.codec.InflateTo(make([]byte, 0, 4*len(plain)), plain[1+len(b.hashes):]); err == nil {
			return b, nil
		}
	}
	return b, s.unreadable(sc.Tenant, "chunk", errBadFormat)
}

// fill completes a chunk of the block, and reports whether the block has it.
func (b chunkBlock) fill(c *storeapi.Chunk) bool {
	var fields [3][]byte
	at, rest := c.Ordinal%blockChunks, b.texts
	ok := at < len(b.hashes)/sha256.Size
	for i := 0; i < (at+1)*len(fields) && ok; i++ {
		fields[i%len(fields)], rest, ok = cutText(rest)
	}
	if !ok || !decodeChunk(c, fields[0]) {
		return false
	}
	c.Hash = hex.EncodeToString(b.hashes[at*sha256.Size:][:sha256.Size])
	c.Layout = string(fields[1])
	c.Model = string(fields[2])
	return true
}

// withFirstOfBlocks returns refs and the first chunks of their blocks, each once.
func withFirstOfBlocks(refs []storeapi.ChunkRef) []storeapi.ChunkRef {
	all, seen := make([]storeapi.ChunkRef, 0, 2*len(refs)), make(map[storeapi.ChunkRef]bool, 2*len(refs))
	for _, ref := range refs {
		for _, r := range [...]storeapi.ChunkRef{ref, blockOf(ref)} {
			if !seen[r] {
				all, seen[r] = append(all, r), true
			}
		}
	}
	return all
}

func blockOf(ref storeapi.ChunkRef) storeapi.ChunkRef {
	return storeapi.ChunkRef{Attempt: ref.Attempt, Ordinal: firstOfBlock(ref.Ordinal)}
}

// chunkOpener decrypts the chunks of one read, and each of their blocks once.
type chunkOpener struct {
	s      *Store
	scope  storeapi.Scope
	rows   map[storeapi.ChunkRef]storeapi.Chunk // as stored
	blocks map[storeapi.ChunkRef]chunkBlock
}

// each passes those of refs that exist to visit, in order.
func (o *chunkOpener) each(
	ctx context.Context,
	refs []storeapi.ChunkRef,
	visit func(storeapi.ChunkRef, storeapi.Chunk),
) error {
	if err := o.readMissingBlocks(ctx, refs); err != nil {
		return err
	}
	for _, ref := range refs {
		c, found, err := o.open(ctx, ref)
		if err != nil {
			return err
		}
		if found {
			visit(ref, c)
		}
	}
	return nil
}

// readMissingBlocks adds the first rows of the blocks that refs need.
func (o *chunkOpener) readMissingBlocks(ctx context.Context, refs []storeapi.ChunkRef) error {
	var missing []storeapi.ChunkRef
	for _, ref := range refs {
		if row, ok := o.rows[ref]; ok && row.Text == "" {
			if _, ok := o.rows[blockOf(ref)]; !ok && !slices.Contains(missing, blockOf(ref)) {
				missing = append(missing, blockOf(ref))
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	found, err := o.s.Inner.ChunksByRef(ctx, o.scope, missing)
	maps.Copy(o.rows, found)
	return err
}

// open returns a chunk, or false if its row or its block was deleted.
func (o *chunkOpener) open(ctx context.Context, ref storeapi.ChunkRef) (c storeapi.Chunk, found bool, err error) {
	if c, found = o.rows[ref]; !found {
		return c, false, nil
	}
	if !inBlock(&c) {
		err = o.s.openChunk(ctx, o.scope, ref.Attempt, &c)
		return c, err == nil, err
	}
	first := blockOf(ref)
	row, found := o.rows[first]
	if !found {
		return c, false, nil
	}
	block, opened := o.blocks[first]
	if !opened {
		if o.blocks == nil {
			o.blocks = make(map[storeapi.ChunkRef]chunkBlock)
		}
		block, err = o.s.openBlock(ctx, o.scope, first, row.Text)
		o.blocks[first] = block
	}
	if err == nil && (ref != first && c.Text != "" || !block.fill(&c)) {
		err = o.s.unreadable(o.scope.Tenant, "chunk", errBadFormat)
	}
	if err != nil {
		return c, false, fmt.Errorf("chunk %d of attempt %s: %w", ref.Ordinal, ref.Attempt, err)
	}
	return c, true, nil
}
