package sealed

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"granary.dev/granary/internal/domain/journal"
)

func chunkPlace(s journal.Scope, attempt string, ordinal int) []byte {
	return place("chunk", s.Tenant, s.UID, attempt, number(int64(ordinal)))
}

// PutChunks implements journal.ChunkStore.
func (s *Store) PutChunks(ctx context.Context, f journal.Fence, a journal.Attempt, chunks []journal.Chunk) error {
	sc := a.Scope
	a.Scope = storedScope(sc)
	if len(chunks) == 0 || a.Tenant == "" {
		return s.Inner.PutChunks(ctx, f, a, chunks)
	}
	k, err := s.keysOf(ctx, a.Tenant)
	if err != nil {
		return err
	}
	out := make([]journal.Chunk, len(chunks))
	for i, c := range chunks {
		body, err := s.sealChunk(k, c, chunkPlace(a.Scope, a.ID, c.Ordinal))
		if err != nil {
			return err
		}
		c.Text, c.Headings, c.Language, c.Hash = string(body), nil, "", k.storedHash(sc, c.Hash)
		out[i] = c
	}
	return s.Inner.PutChunks(ctx, f, a, out)
}

// sealChunk seals a chunk, where it may in the short form: the bytes of its hash, and the rest
// compressed.
func (s *Store) sealChunk(k *keys, c journal.Chunk, at []byte) ([]byte, error) {
	hash, err := hex.AppendDecode(make([]byte, 0, 2*sha256.Size+len(c.Text)), []byte(c.Hash))
	if err != nil || len(hash) != sha256.Size || hex.EncodeToString(hash) != c.Hash || !s.newest() {
		return s.seal(k, encodeChunk(&c), false, at)
	}
	c.Hash = ""
	return s.sealAs(k, s.codec.Deflate(hash, encodeChunk(&c)), false, at, flagShort)
}

func (s *Store) decodeShortChunk(c *journal.Chunk, b []byte) bool {
	if len(b) < sha256.Size {
		return false
	}
	rest, err := s.codec.InflateTo(make([]byte, 0, 3*len(b)), b[sha256.Size:])
	if err != nil || !decodeChunk(c, rest) {
		return false
	}
	c.Hash = hex.EncodeToString(b[:sha256.Size])
	return true
}

// encodeChunk is what is sealed of a chunk: hash, language, headings, and the text,
// which needs no length.
func encodeChunk(c *journal.Chunk) []byte {
	n := len(c.Hash) + len(c.Language) + len(c.Text) + 16
	for _, h := range c.Headings {
		n += len(h) + 3
	}
	b := appendText(make([]byte, 0, n), c.Hash)
	b = appendText(b, c.Language)
	b = binary.AppendUvarint(b, uint64(len(c.Headings)))
	for _, h := range c.Headings {
		b = appendText(b, h)
	}
	return append(b, c.Text...)
}

func decodeChunk(c *journal.Chunk, b []byte) bool {
	hash, b, ok := cutText(b)
	if !ok {
		return false
	}
	language, b, ok := cutText(b)
	if !ok {
		return false
	}
	count, used := binary.Uvarint(b)
	if used <= 0 || count > uint64(len(b)) {
		return false
	}
	b = b[used:]
	var headings []string
	for range count {
		var h []byte
		if h, b, ok = cutText(b); !ok {
			return false
		}
		headings = append(headings, string(h))
	}
	c.Hash, c.Language, c.Headings, c.Text = string(hash), string(language), headings, string(b)
	return true
}

// openChunk unseals a chunk read.
func (s *Store) openChunk(ctx context.Context, sc journal.Scope, attempt string, c *journal.Chunk) error {
	b, err := s.unseal(ctx, sc.Tenant, []byte(c.Text), chunkPlace(sc, attempt, c.Ordinal))
	decode := decodeChunk
	if err == nil && c.Text[1]&flagShort != 0 {
		decode = s.decodeShortChunk
	}
	if err == nil && !decode(c, b) {
		err = s.unreadable(sc.Tenant, "chunk", errForm)
	}
	if err != nil {
		return fmt.Errorf("chunk %d of attempt %s: %w", c.Ordinal, attempt, err)
	}
	return nil
}

// Chunks implements journal.ChunkStore.
func (s *Store) Chunks(ctx context.Context, sc journal.Scope, attempt string, after, limit int) ([]journal.Chunk, error) {
	sc = storedScope(sc)
	list, err := s.Inner.Chunks(ctx, sc, attempt, after, limit)
	if err != nil {
		return nil, err
	}
	for i := range list {
		if err := s.openChunk(ctx, sc, attempt, &list[i]); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// ChunksByRef implements journal.ChunkStore.
func (s *Store) ChunksByRef(ctx context.Context, sc journal.Scope, refs []journal.ChunkRef,
) (map[journal.ChunkRef]journal.Chunk, error) {
	sc = storedScope(sc)
	found, err := s.Inner.ChunksByRef(ctx, sc, refs)
	if err != nil {
		return nil, err
	}
	for ref, c := range found {
		if err := s.openChunk(ctx, sc, ref.Attempt, &c); err != nil {
			return nil, err
		}
		found[ref] = c
	}
	return found, nil
}

func vectorPlace(sc journal.Scope, model, stored string, space uint8) []byte {
	return place("vectors", sc.Tenant, sc.UID, model, stored, number(int64(space)))
}

// PutVectors implements journal.ChunkStore.
func (s *Store) PutVectors(ctx context.Context, f journal.Fence, sc journal.Scope, model string, v []journal.Vectors) error {
	at := storedScope(sc)
	if len(v) == 0 || sc.Tenant == "" {
		return s.Inner.PutVectors(ctx, f, at, model, v)
	}
	k, err := s.keysOf(ctx, sc.Tenant)
	if err != nil {
		return err
	}
	pack := s.codec.PackVectors
	if s.newest() {
		pack = s.codec.PackSteps
	}
	out := make([]journal.Vectors, len(v))
	for i := range v {
		if v[i].Hash == "" {
			return fmt.Errorf("sealed: vectors without the hash of their chunk")
		}
		plain, err := pack(v[i].Data)
		if err != nil {
			return fmt.Errorf("vectors of chunk %s: %w", v[i].Hash, err)
		}
		out[i] = journal.Vectors{Hash: k.storedHash(sc, v[i].Hash), Space: v[i].Space}
		if out[i].Sealed, err = s.seal(k, plain, false, vectorPlace(at, model, out[i].Hash, v[i].Space)); err != nil {
			return err
		}
	}
	return s.Inner.PutVectors(ctx, f, at, model, out)
}

// VectorsByHash implements journal.ChunkStore.
func (s *Store) VectorsByHash(ctx context.Context, sc journal.Scope, model string, hashes []string,
) (map[string]journal.Vectors, error) {
	at := storedScope(sc)
	if len(hashes) == 0 || sc.Tenant == "" {
		return s.Inner.VectorsByHash(ctx, at, model, hashes)
	}
	k, err := s.ring.of(ctx, sc.Tenant)
	if isNoKeys(err) { // nothing can have been stored
		return nil, nil
	}
	if err != nil {
		return nil, s.failed(failKeys, sc.Tenant, "keys", err)
	}
	stored := make([]string, len(hashes))
	for i, h := range hashes {
		stored[i] = k.storedHash(sc, h)
	}
	found, err := s.Inner.VectorsByHash(ctx, at, model, stored)
	if err != nil {
		return nil, err
	}
	out := make(map[string]journal.Vectors, len(found))
	for i, h := range stored {
		v, ok := found[h]
		if !ok {
			continue
		}
		if err := s.openVectors(ctx, at, model, &v); err != nil {
			return nil, err
		}
		v.Hash = hashes[i]
		out[v.Hash] = v
	}
	return out, nil
}

func (s *Store) openVectors(ctx context.Context, sc journal.Scope, model string, v *journal.Vectors) error {
	plain, err := s.unseal(ctx, sc.Tenant, v.Sealed, vectorPlace(sc, model, v.Hash, v.Space))
	if err == nil {
		if v.Data, err = s.codec.UnpackVectors(plain); err != nil {
			err = s.unreadable(sc.Tenant, "vectors", fmt.Errorf("%w: %w", errForm, err))
		}
	}
	v.Sealed = nil
	return err
}
