package sealed

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

func chunkAAD(s storeapi.Scope, attempt string, ordinal int) []byte {
	return encodeAAD("chunk", s.Tenant, s.UID, attempt, formatInt(int64(ordinal)))
}

// PutChunks implements storeapi.ChunkStore.
func (s *Store) PutChunks(ctx context.Context, f storeapi.Fence, a storeapi.Attempt, chunks []storeapi.Chunk) error {
	chunks, err := s.sealChunks(ctx, a.Scope, a.ID, chunks)
	if err != nil {
		return err
	}
	a.Scope = storedScope(a.Scope)
	return s.Inner.PutChunks(ctx, f, a, chunks)
}

// sealChunks returns the chunks of an attempt as they are stored.
func (s *Store) sealChunks(
	ctx context.Context,
	sc storeapi.Scope,
	attempt string,
	chunks []storeapi.Chunk,
) ([]storeapi.Chunk, error) {
	if len(chunks) == 0 || sc.Tenant == "" {
		return chunks, nil
	}
	k, err := s.keysForWrite(ctx, sc.Tenant)
	if err != nil {
		return nil, err
	}
	stored, out := storedScope(sc), make([]storeapi.Chunk, 0, len(chunks))
	for len(out) < len(chunks) {
		rest := chunks[len(out):]
		var body []byte
		at, group := chunkAAD(stored, attempt, rest[0].Ordinal), blockAt(rest)
		if group != nil && s.writesBlocks(sc) {
			body, err = s.sealBlock(k, group, at)
		} else {
			group = rest[:1]
			body, err = s.sealChunk(k, rest[0], at)
		}
		if err != nil {
			return nil, err
		}
		for _, c := range group {
			c.Text, c.Headings, c.Language, c.Hash = string(body), nil, "", k.storedHash(sc, c.Hash)
			if c.Layout, _, _ = strings.Cut(c.Layout, anchorSeparator); len(group) > 1 {
				c.Layout, c.Model = "", ""
			}
			out, body = append(out, c), nil
		}
	}
	return out, nil
}

// anchorSeparator precedes the anchors, figure, times and links in a chunk's layout. Unlike the rest they are
// content, so a chunk outside a block encrypts them, appended to its language field.
const anchorSeparator = " "

// moveAnchors moves the anchors from the end of one field to the end of another.
func moveAnchors(from, to *string) {
	if at := strings.Index(*from, anchorSeparator); at >= 0 {
		*from, *to = (*from)[:at], *to+(*from)[at:]
	}
}

// sealChunk encrypts one chunk. If possible it uses the short format: the hash as raw bytes, followed by the
// other fields, compressed.
func (s *Store) sealChunk(k *keys, c storeapi.Chunk, at []byte) ([]byte, error) {
	moveAnchors(&c.Layout, &c.Language)
	if !isSHA256(c.Hash) || !s.allows(kb.FeatureCompactEncoding) {
		return s.seal(k, encodeChunk(&c), false, at)
	}
	hash, _ := hex.AppendDecode(make([]byte, 0, 2*sha256.Size+len(c.Text)), []byte(c.Hash)) // checked above
	c.Hash = ""
	return s.sealWithFlags(k, s.codec.Deflate(hash, encodeChunk(&c)), false, at, flagShort)
}

// isSHA256 reports whether hash is a lower-case hex SHA-256, and so can be stored as raw bytes without loss.
func isSHA256(hash string) bool {
	return len(hash) == 2*sha256.Size && strings.Trim(hash, "0123456789abcdef") == ""
}

func (s *Store) decodeShortChunk(c *storeapi.Chunk, b []byte) bool {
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

// encodeChunk serializes the encrypted fields of a chunk: hash, language, headings and text. The text comes
// last and has no length prefix.
func encodeChunk(c *storeapi.Chunk) []byte {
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

func decodeChunk(c *storeapi.Chunk, b []byte) bool {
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

// openChunk decrypts a stored chunk in place.
func (s *Store) openChunk(ctx context.Context, sc storeapi.Scope, attempt string, c *storeapi.Chunk) error {
	b, err := s.unseal(ctx, sc.Tenant, []byte(c.Text), chunkAAD(sc, attempt, c.Ordinal))
	decode := decodeChunk
	if err == nil && c.Text[1]&flagShort != 0 {
		decode = s.decodeShortChunk
	}
	if err == nil && !decode(c, b) {
		err = s.unreadable(sc.Tenant, "chunk", errBadFormat)
	}
	if err != nil {
		return fmt.Errorf("chunk %d of attempt %s: %w", c.Ordinal, attempt, err)
	}
	moveAnchors(&c.Language, &c.Layout)
	return nil
}

// Chunks implements storeapi.ChunkStore.
func (s *Store) Chunks(
	ctx context.Context,
	sc storeapi.Scope,
	attempt string,
	after, limit int,
) ([]storeapi.Chunk, error) {
	sc = storedScope(sc)
	list, err := s.Inner.Chunks(ctx, sc, attempt, after, limit)
	if err != nil {
		return nil, err
	}
	o := chunkOpener{s: s, scope: sc, rows: make(map[storeapi.ChunkRef]storeapi.Chunk, len(list))}
	refs := make([]storeapi.ChunkRef, len(list))
	for i, c := range list {
		refs[i] = storeapi.ChunkRef{Attempt: attempt, Ordinal: c.Ordinal}
		o.rows[refs[i]] = c
	}
	list = list[:0]
	if err := o.each(ctx, refs, func(_ storeapi.ChunkRef, c storeapi.Chunk) { list = append(list, c) }); err != nil {
		return nil, err
	}
	return list, nil
}

// ChunksByRef implements storeapi.ChunkStore.
func (s *Store) ChunksByRef(ctx context.Context, sc storeapi.Scope, refs []storeapi.ChunkRef,
) (map[storeapi.ChunkRef]storeapi.Chunk, error) {
	toRead := refs
	if s.writesBlocks(sc) { // saves a second query
		toRead = withFirstOfBlocks(refs)
	}
	rows, err := s.Inner.ChunksByRef(ctx, storedScope(sc), toRead)
	if err != nil {
		return nil, err
	}
	o := chunkOpener{
		s:     s,
		scope: storedScope(sc),
		rows:  rows,
	}
	found := make(map[storeapi.ChunkRef]storeapi.Chunk, len(refs))
	if err := o.each(ctx, refs, func(ref storeapi.ChunkRef, c storeapi.Chunk) { found[ref] = c }); err != nil {
		return nil, err
	}
	return found, nil
}

func vectorAAD(sc storeapi.Scope, model, stored string, space uint8) []byte {
	return encodeAAD("vectors", sc.Tenant, sc.UID, model, stored, formatInt(int64(space)))
}

// PutVectors implements storeapi.ChunkStore.
func (s *Store) PutVectors(
	ctx context.Context,
	f storeapi.Fence,
	sc storeapi.Scope,
	model string,
	v []storeapi.Vectors,
) error {
	at := storedScope(sc)
	if len(v) == 0 || sc.Tenant == "" {
		return s.Inner.PutVectors(ctx, f, at, model, v)
	}
	k, err := s.keysForWrite(ctx, sc.Tenant)
	if err != nil {
		return err
	}
	pack := s.codec.PackVectors
	if s.allows(kb.FeatureCompactEncoding) {
		pack = s.codec.PackSteps
	}
	out := make([]storeapi.Vectors, len(v))
	for i := range v {
		if v[i].Hash == "" {
			return fmt.Errorf("sealed: vectors without the hash of their chunk")
		}
		plain, err := pack(v[i].Data)
		if err != nil {
			return fmt.Errorf("vectors of chunk %s: %w", v[i].Hash, err)
		}
		out[i] = storeapi.Vectors{Hash: k.storedHash(sc, v[i].Hash), Space: v[i].Space}
		var flags byte
		if benchStore := codec.BareSteps(plain); benchStore != nil && sc.HasShortKeys() {
			plain, flags = benchStore, flagShort
		}
		out[i].Sealed, err = s.sealWithFlags(k, plain, false, vectorAAD(at, model, out[i].Hash, v[i].Space), flags)
		if err != nil {
			return err
		}
	}
	return s.Inner.PutVectors(ctx, f, at, model, out)
}

// VectorsByHash implements storeapi.ChunkStore.
func (s *Store) VectorsByHash(ctx context.Context, sc storeapi.Scope, model string, hashes []string,
) (map[string]storeapi.Vectors, error) {
	at := storedScope(sc)
	if len(hashes) == 0 || sc.Tenant == "" {
		return s.Inner.VectorsByHash(ctx, at, model, hashes)
	}
	k, err := s.keyCache.get(ctx, sc.Tenant)
	if isNoKeys(err) { // nothing can have been stored
		return nil, nil
	}
	if err != nil {
		return nil, s.failedToLoad(sc.Tenant, "keys", err)
	}
	stored := make([]string, len(hashes))
	for i, h := range hashes {
		stored[i] = k.storedHash(sc, h)
	}
	found, err := s.Inner.VectorsByHash(ctx, at, model, stored)
	if err != nil {
		return nil, err
	}
	out := make(map[string]storeapi.Vectors, len(found))
	for i, h := range stored {
		v, ok := found[h]
		if !ok {
			continue
		}
		if err := s.openVectors(ctx, at, model, &v, false); err != nil {
			return nil, err
		}
		v.Hash = hashes[i]
		out[v.Hash] = v
	}
	return out, nil
}

// ListVectors implements storeapi.ChunkStore.
func (s *Store) ListVectors(
	ctx context.Context,
	sc storeapi.Scope,
	model, after string,
	limit int,
) ([]storeapi.Vectors, string, error) {
	sc = storedScope(sc)
	rows, next, err := s.Inner.ListVectors(ctx, sc, model, after, limit)
	if err != nil || sc.Tenant == "" {
		return rows, next, err
	}
	page := rows[:0]
	for _, v := range rows {
		if err := s.openVectors(ctx, sc, model, &v, true); err == nil {
			page = append(page, v)
		} else if !errors.Is(err, storeapi.ErrCorrupt) {
			return nil, "", err
		}
	}
	return page, next, nil
}

// openVectors decrypts v. With allowSteps, quantized vectors are returned in v.Steps instead of as floats.
func (s *Store) openVectors(
	ctx context.Context,
	sc storeapi.Scope,
	model string,
	v *storeapi.Vectors,
	allowSteps bool,
) error {
	stored := v.Sealed
	v.Sealed = nil
	plain, err := s.unseal(ctx, sc.Tenant, stored, vectorAAD(sc, model, v.Hash, v.Space))
	switch {
	case err != nil:
		return err
	case stored[1]&flagShort == 0:
		v.Data, err = s.codec.UnpackVectors(plain)
	case len(plain) < codec.StepLen:
		err = io.ErrUnexpectedEOF
	case allowSteps:
		v.Steps = plain[codec.StepLen:]
	default:
		v.Data = codec.UnpackBareSteps(plain)
	}
	if err != nil {
		return s.unreadable(sc.Tenant, "vectors", fmt.Errorf("%w: %w", errBadFormat, err))
	}
	return nil
}
