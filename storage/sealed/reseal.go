package sealed

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/tink-crypto/tink-go/v2/keyset"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

// What a tenant stored under earlier keys is written again under the one that seals, in
// place: a value means the same under either, so that nobody who reads or writes
// meanwhile need know. A row that is another by now was written under the new key
// already. Chains of events are over what was said, not over what is stored.
//
// When a pass that began [Config.Settle] after the rotation has come to its end there
// is nothing left under the earlier keys, and they are destroyed.

// ErrPosition says that a position is none of [Store.Reencrypt].
var ErrPosition = errors.New("sealed: invalid re-encryption cursor")

// Reencryption is what a call of Reencrypt has done.
type Reencryption struct {
	Seen     int64  // values looked at by this call
	Sealed   int64  // of them, written again
	Broken   int64  // of them, those that do not open: they stay as they are
	Next     string // where to go on; "" when the pass is over
	Stage    string // what is looked at next
	Dropped  int    // earlier keys that were destroyed
	Complete bool   // there are no earlier keys any more
	// NotBefore is when a pass may begin that can destroy the earlier keys.
	NotBefore time.Time
}

// pass is how far a pass has come.
type passCursor struct {
	Primary string   `json:"p"`
	Began   int64    `json:"b"` // Unix milliseconds
	Stage   int      `json:"s"`
	After   []string `json:"a,omitempty"`
}

// stages are what a pass looks at, in order; blobs and indexes are no rows.
var stages = []string{
	storeapi.SealedEvents,
	storeapi.SealedSnapshots,
	storeapi.SealedResponses,
	storeapi.SealedDeadLetters,
	storeapi.SealedChunks,
	storeapi.SealedVectors,
	"blobs",
	"indexes",
	storeapi.SealedShelf,
	storeapi.SealedFiles,
}

const (
	rowsPageSize  = 256
	blobsPageSize = 16
	// restOfWork is how much longer it rests than it works, so that others come first.
	sleepFactor = 1
)

// Reencrypt goes on from a position, "" for a new pass, until limit has passed, 0 meaning
// never. Any node may go on. Errors: ErrUnknownTenant, ErrPosition.
func (s *Store) Reencrypt(ctx context.Context, tenant, from string, limit time.Duration) (Reencryption, error) {
	start := time.Now()
	var out Reencryption
	p := passCursor{Began: start.UnixMilli()}
	if from != "" {
		data, err := base64.RawURLEncoding.DecodeString(from)
		if err != nil || json.Unmarshal(data, &p) != nil || p.Stage < 0 || p.Stage >= len(stages) {
			return out, ErrPosition
		}
	}
	k, err := s.keyCache.load(ctx, tenant)
	if isNoKeys(err) {
		return out, fmt.Errorf("%w: %s", ErrUnknownTenant, tenant)
	}
	if err != nil {
		return out, s.failed(failKeys, tenant, "keys", err)
	}
	if p.Primary != k.primary { // a new pass, or rotated meanwhile
		p = passCursor{Primary: k.primary, Began: start.UnixMilli()}
	}
	if len(k.ids) == 1 {
		out.Complete = true
		return out, nil
	}
	for steps := 0; p.Stage < len(stages); steps++ {
		if limit > 0 && steps > 0 && time.Since(start) > limit {
			data, err := json.Marshal(p)
			out.Next, out.Stage = base64.RawURLEncoding.EncodeToString(data), stages[p.Stage]
			return out, err
		}
		pageStart := time.Now()
		if err := s.resealPage(ctx, k, &p, &out); err != nil {
			return out, err
		}
		if err := ctxtime.Sleep(ctx, sleepFactor*time.Since(pageStart)); err != nil {
			return out, err
		}
	}
	return out, s.destroyOldKeys(ctx, tenant, p, &out)
}

// finish destroys the earlier keys if nothing can be left under them.
func (s *Store) destroyOldKeys(ctx context.Context, tenant string, p passCursor, out *Reencryption) error {
	_, err := s.updateRecord(ctx, tenant, func(rec storeapi.KeyRecord, data []byte) (storeapi.KeyRecord, []byte, error) {
		k, err := decodeKeys(tenant, data)
		if err != nil {
			return rec, nil, fmt.Errorf("%w: %w", storeapi.ErrCorrupt, err)
		}
		out.NotBefore, out.Dropped = time.Time{}, 0
		out.Complete = len(k.ids) == 1
		settled := rec.Rotated.Add(s.keyCache.cfg.Settle)
		if rec.Primary != p.Primary || !time.UnixMilli(p.Began).After(settled) {
			out.NotBefore = settled
			return rec, nil, nil
		}
		withPrimaryOnly, err := k.withPrimaryOnly()
		if err != nil || out.Complete {
			return rec, nil, err
		}
		out.Dropped, out.Complete = len(k.ids)-1, true
		data, err = withPrimaryOnly.encode()
		return rec, data, err
	})
	if err == nil && out.Dropped > 0 {
		s.log.Info("destroyed a tenant's old keys: all its data is encrypted with the current key",
			"tenant", tenant, "key", p.Primary, "destroyed", out.Dropped)
	}
	return err
}

// only gives the same keys without those that do not seal.
func (k *keys) withPrimaryOnly() (*keys, error) {
	m := keyset.NewManagerFromHandle(k.handle)
	for _, id := range k.ids {
		if keyName(id) == k.primary {
			continue
		}
		if err := m.Delete(id); err != nil {
			return nil, fmt.Errorf("sealed: remove a key: %w", err)
		}
	}
	h, err := m.Handle()
	if err != nil {
		return nil, fmt.Errorf("sealed: remove keys: %w", err)
	}
	return keysFromHandle(k.tenant, h, k.hashKey)
}

// prefix is how ciphertext of the key that seals begins.
func (k *keys) prefix() []byte {
	id, _ := strconv.ParseUint(k.primary, 16, 32) // of our own making
	return []byte{1, byte(id >> 24), byte(id >> 16), byte(id >> 8), byte(id)}
}

// step does one page of a pass.
func (s *Store) resealPage(ctx context.Context, k *keys, p *passCursor, out *Reencryption) (err error) {
	var n, page int
	switch stage := stages[p.Stage]; stage {
	case "blobs":
		page = blobsPageSize
		n, err = s.resealBlobs(ctx, k, p, out, page)
	case "indexes":
		page = rowsPageSize
		n, err = s.resealIndexes(ctx, k, p, out, page)
	default:
		if page = rowsPageSize; stage == storeapi.SealedSnapshots {
			page = blobsPageSize // they may be large
		}
		n, err = s.resealRows(ctx, k, p, out, stage, page)
	}
	if err == nil && n < page {
		p.Stage, p.After = p.Stage+1, nil
	}
	return err
}

func (s *Store) resealRows(
	ctx context.Context,
	k *keys,
	p *passCursor,
	out *Reencryption,
	kind string,
	page int,
) (int, error) {
	rows, err := s.SealedRows(ctx, k.tenant, kind, k.prefix(), p.After, page)
	for _, row := range rows {
		out.Seen++
		p.After = row.Key
		data := row.Data
		if kind == storeapi.SealedDeadLetters {
			data = decodeSealedText(string(row.Data)) // nil if forged: nothing depends on a key
		}
		if !k.usesOldKey(data) {
			continue
		}
		fresh, err := s.reseal(ctx, k, data, rowAAD(k.tenant, kind, row.At))
		if isCorrupt(k, err) {
			out.Broken++
			continue
		}
		if err != nil {
			return 0, fmt.Errorf("%s %q: %w", kind, row.At, err)
		}
		if kind == storeapi.SealedDeadLetters {
			fresh = []byte(sealedText + base64.RawStdEncoding.EncodeToString(fresh))
		}
		done, err := s.PutSealed(ctx, k.tenant, kind, row, fresh)
		if err != nil {
			return 0, err
		}
		if done {
			out.Sealed++
		}
	}
	return len(rows), err
}

// earlier tells a value that one of the tenant's keys has sealed, and not the last one.
func (k *keys) usesOldKey(data []byte) bool {
	return len(data) > headLen && codec.Sealed(data) && data[1]&flagStore == 0 &&
		!bytes.HasPrefix(data[headLen:], k.prefix())
}

// reseal opens a value and seals what is in it as it was, packed or not.
func (s *Store) reseal(ctx context.Context, k *keys, data, aad []byte) ([]byte, error) {
	plain, err := k.open(data, aad)
	if err != nil {
		return nil, s.unreadable(k.tenant, aadKind(aad), err)
	}
	return s.sealWithFlags(k, plain, false, aad, data[1]&^formatMask)
}

// broken tells a value that does not open from a tenant that was destroyed meanwhile.
func isCorrupt(k *keys, err error) bool { return errors.Is(err, storeapi.ErrCorrupt) && !k.destroyed.Load() }

// placeNames says how the place of each kind of row begins.
var aadKinds = map[string]string{
	storeapi.SealedEvents: "event", storeapi.SealedSnapshots: "snapshot", storeapi.SealedResponses: "response",
	storeapi.SealedDeadLetters: "dead letter", storeapi.SealedChunks: "chunk", storeapi.SealedVectors: "vectors",
	storeapi.SealedShelf: "shelf", storeapi.SealedFiles: "file",
}

// placeOf is the place of a row's value.
func rowAAD(tenant, kind string, aad []string) []byte {
	return encodeAAD(aadKinds[kind], append([]string{tenant}, aad...)...)
}

func (s *Store) resealBlobs(ctx context.Context, k *keys, p *passCursor, out *Reencryption, page int) (int, error) {
	after := ""
	if len(p.After) > 0 {
		after = p.After[0]
	}
	list, err := s.SealedBlobs(ctx, k.tenant, after, page)
	for _, b := range list {
		out.Seen++
		p.After = []string{b.ID}
		current := len(b.Head) < frameHead+keyIDLen || bytes.HasPrefix(b.Head[frameHead:], k.prefix())
		if current && !k.usesOldKey(b.Note) {
			continue
		}
		done, err := s.resealBlob(ctx, k, b)
		if isCorrupt(k, err) {
			out.Broken++
			continue
		}
		if err != nil && !errors.Is(err, storeapi.ErrNotFound) { // deleted meanwhile
			return 0, fmt.Errorf("blob %s: %w", b.ID, err)
		}
		if done {
			out.Sealed++
		}
	}
	return len(list), err
}

func (s *Store) resealBlob(ctx context.Context, k *keys, b storeapi.SealedBlob) (bool, error) {
	body, info, err := s.openFrames(ctx, k.tenant, b.ID)
	if err != nil {
		return false, err
	}
	defer func() { _ = body.Close() }() // of a reader: nothing is lost
	plain, err := k.open(b.Note, noteAAD(k.tenant, b.ID))
	if err != nil {
		return false, s.unreadable(k.tenant, "note of a blob", err)
	}
	note, err := s.seal(k, plain, false, noteAAD(k.tenant, b.ID))
	if err != nil {
		return false, err
	}
	r := &frameSealer{s: s, ctx: ctx, tenant: k.tenant, streamAAD: blobAAD(k.tenant, b.ID), left: frameCount(info.framed)}
	buf := make([]byte, frameSize)
	r.read = func() ([]byte, error) {
		n, err := io.ReadFull(body, buf)
		if err != nil && (r.left > 1 || !isTruncated(err)) {
			return nil, err
		}
		return buf[:n], nil
	}
	return s.PutSealedBlob(ctx, k.tenant, b, r, note)
}

// resealIndexes forgets indexes under earlier keys: their owners build them again, from
// chunks, when they next need them.
func (s *Store) resealIndexes(ctx context.Context, k *keys, p *passCursor, out *Reencryption, page int) (int, error) {
	list, err := s.SealedIndexes(ctx, k.tenant, p.After, page)
	for _, row := range list {
		out.Seen++
		p.After = row.Key
		const key = indexHead + frameHead
		if !codec.Sealed(row.Data) || len(row.Data) < key+keyIDLen || bytes.HasPrefix(row.Data[key:], k.prefix()) {
			continue
		}
		if err := s.DropIndex(ctx, k.tenant, row); err != nil {
			return 0, err
		}
		out.Sealed++
	}
	return len(list), err
}
