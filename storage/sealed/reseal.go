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

	"granary.dev/granary/client/streamio"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

// Re-encryption rewrites, in place, what a tenant stored under old keys with its primary key. The plaintext
// does not change, so it needs no coordination with readers and writers. Rows are replaced by compare-and-swap:
// a row that changed in the meantime was already written with the new key. Hash chains cover plaintext, and
// stay valid.
//
// Once a full pass that began at least [Config.Settle] after the rotation has ended, no data uses the old keys,
// and they are destroyed.

// ErrPosition means that a cursor was not returned by [Store.Reencrypt].
var ErrPosition = errors.New("sealed: invalid re-encryption cursor")

// Reencryption is the result of one call of Reencrypt.
type Reencryption struct {
	Seen     int64  // values examined by this call
	Sealed   int64  // values that were re-encrypted
	Broken   int64  // values that could not be decrypted, and were left unchanged
	Next     string // the cursor for the next call; "" when the pass is over
	Stage    string // the kind of data that is examined next
	Dropped  int    // old keys that were destroyed
	Complete bool   // no old keys remain
	// NotBefore is the earliest start of a pass that can destroy the old keys.
	NotBefore time.Time
}

// passCursor is the progress of a pass. Callers get it as base64-encoded JSON.
type passCursor struct {
	Primary string   `json:"p"`
	Began   int64    `json:"b"` // Unix milliseconds
	Stage   int      `json:"s"`
	After   []string `json:"a,omitempty"`
}

// stages lists the kinds of data that a pass examines, in order. All but blobs and indexes are table rows.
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
	// sleepFactor throttles a pass in favor of requests: after each page it sleeps this multiple of the time
	// that the page took.
	sleepFactor = 1
)

// Reencrypt continues a pass at the cursor from, or starts one if from is "". It returns after about limit; 0
// means no limit. Any node can continue a pass. Errors: ErrUnknownTenant, ErrPosition.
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

	// Bypass the cache, because another node may just have rotated the key.
	k, err := s.keyCache.load(ctx, tenant)
	if isNoKeys(err) {
		return out, fmt.Errorf("%w: %s", ErrUnknownTenant, tenant)
	}
	if err != nil {
		return out, s.failed(failKeys, tenant, "keys", err)
	}

	if p.Primary != k.primary { // a new pass, or the key was rotated again
		p = passCursor{Primary: k.primary, Began: start.UnixMilli()}
	}
	if len(k.ids) == 1 {
		out.Complete = true
		return out, nil
	}

	for steps := 0; p.Stage < len(stages); steps++ {
		// Each call handles at least one page, so that a pass makes progress with any limit.
		outOfTime := limit > 0 && time.Since(start) > limit
		if outOfTime && steps > 0 {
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

// destroyOldKeys ends a pass. It destroys the tenant's old keys if the pass proves that no data uses them.
func (s *Store) destroyOldKeys(ctx context.Context, tenant string, p passCursor, out *Reencryption) error {
	dropKeys := func(rec storeapi.KeyRecord, data []byte) (storeapi.KeyRecord, []byte, error) {
		k, err := decodeRecord(rec, data)
		if err != nil {
			return rec, nil, err
		}

		// Reset the result, because a conflict runs this function again.
		out.NotBefore = time.Time{}
		out.Dropped = 0
		out.Complete = len(k.ids) == 1

		// Until the rotation has settled, a write with an old key can land behind the cursor of the pass.
		settled := rec.Rotated.Add(s.keyCache.cfg.Settle)
		beganTooEarly := !time.UnixMilli(p.Began).After(settled)
		rotatedAgain := rec.Primary != p.Primary
		if rotatedAgain || beganTooEarly {
			out.NotBefore = settled
			return rec, nil, nil
		}

		remaining, err := k.withPrimaryOnly()
		if err != nil || out.Complete {
			return rec, nil, err
		}

		out.Dropped = len(k.ids) - 1
		out.Complete = true
		data, err = remaining.encode()
		return rec, data, err
	}

	_, err := s.updateRecord(ctx, tenant, dropKeys)
	if err == nil && out.Dropped > 0 {
		s.log.Info("destroyed a tenant's old keys: all its data is encrypted with the current key",
			"tenant", tenant, "key", p.Primary, "destroyed", out.Dropped)
	}
	return err
}

// withPrimaryOnly returns a copy of the keys without the old encryption keys.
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

// prefix returns the Tink prefix of ciphertext that the primary key encrypted.
func (k *keys) prefix() []byte {
	id, _ := strconv.ParseUint(k.primary, 16, 32) // keyName formatted it
	return []byte{tinkStartByte, byte(id >> 24), byte(id >> 16), byte(id >> 8), byte(id)}
}

// resealPage re-encrypts one page of the current stage, and advances the cursor.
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
		page = rowsPageSize
		if stage == storeapi.SealedSnapshots {
			page = blobsPageSize // snapshots can be large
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
			data = decodeSealedText(string(row.Data)) // nil if forged, and then skipped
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

// usesOldKey reports whether data was encrypted with a tenant key other than the primary.
func (k *keys) usesOldKey(data []byte) bool {
	return len(data) > headLen && codec.Sealed(data) && data[1]&flagStore == 0 &&
		!bytes.HasPrefix(data[headLen:], k.prefix())
}

// reseal decrypts a value and encrypts it with the primary key. Its flags and compression are preserved.
func (s *Store) reseal(ctx context.Context, k *keys, data, aad []byte) ([]byte, error) {
	plain, err := k.open(data, aad)
	if err != nil {
		return nil, s.unreadable(k.tenant, aadKind(aad), err)
	}
	return s.sealWithFlags(k, plain, false, aad, data[1]&^formatMask)
}

// isCorrupt reports whether err means a damaged value, rather than a tenant that was destroyed during the pass.
func isCorrupt(k *keys, err error) bool {
	return errors.Is(err, storeapi.ErrCorrupt) && !k.destroyed.Load()
}

// aadKinds maps each kind of row to the first part of its associated data.
var aadKinds = map[string]string{
	storeapi.SealedEvents: "event", storeapi.SealedSnapshots: "snapshot", storeapi.SealedResponses: "response",
	storeapi.SealedDeadLetters: "dead letter", storeapi.SealedChunks: "chunk", storeapi.SealedVectors: "vectors",
	storeapi.SealedShelf: "shelf", storeapi.SealedFiles: "file",
}

// rowAAD rebuilds the associated data of a row's value from the row's columns.
func rowAAD(tenant, kind string, columns []string) []byte {
	return encodeAAD(aadKinds[kind], append([]string{tenant}, columns...)...)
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
	defer func() { _ = body.Close() }() // closing a reader loses no data

	plain, err := k.open(b.Note, noteAAD(k.tenant, b.ID))
	if err != nil {
		return false, s.unreadable(k.tenant, "note of a blob", err)
	}
	note, err := s.seal(k, plain, false, noteAAD(k.tenant, b.ID))
	if err != nil {
		return false, err
	}

	r := &frameSealer{
		s:         s,
		ctx:       ctx,
		tenant:    k.tenant,
		streamAAD: blobAAD(k.tenant, b.ID),
		left:      frameCount(info.framed),
	}
	buf := make([]byte, frameSize)
	r.read = func() ([]byte, error) {
		n, isLast, err := streamio.ReadPart(body, buf)
		if isLast && r.left > 1 {
			err = io.ErrUnexpectedEOF
		}
		return buf[:n], err
	}
	return s.PutSealedBlob(ctx, k.tenant, b, r, note)
}
