package sealed

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/tink-crypto/tink-go/v2/aead"
	"github.com/tink-crypto/tink-go/v2/aead/aesgcm"
	"github.com/tink-crypto/tink-go/v2/insecurecleartextkeyset"
	"github.com/tink-crypto/tink-go/v2/keyset"
	"github.com/tink-crypto/tink-go/v2/secretdata"
	"github.com/tink-crypto/tink-go/v2/tink"
)

// redacted is printed in place of a secret.
const redacted = "[redacted]"

// keys holds a tenant's unwrapped keys. It prints as [redacted].
type keys struct {
	tenant  string
	version int64
	primary string // ID of the key that encrypts new data
	ids     []uint32
	aesKeys []secretdata.Bytes // parallel to ids, for [inPlaceOpener]; empty for a key of another type
	handle  *keyset.Handle
	aead    tink.AEAD
	hashKey []byte
	macs    sync.Pool // of hash.Hash with hashKey; creating one costs more than hashing a short value

	lastUsed   int64        // keyCache.ticks at the last use; guarded by keyCache.mu
	destroyed  atomic.Bool  // makes seal and open fail for callers that still hold the keys
	verifiedAt atomic.Int64 // keyCache.now when the record was last read at this version
}

// Format implements fmt.Formatter for every verb.
func (k *keys) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// LogValue implements slog.LogValuer.
func (k *keys) LogValue() slog.Value { return slog.StringValue(redacted) }

// keyBundle is the stored form of keys, before the master key wraps it.
type keyBundle struct {
	Keyset []byte `json:"keyset"` // in Tink's binary format
	Hash   []byte `json:"hash"`   // the HMAC key
}

// hashKeyLen is the length of the HMAC key, in bytes.
const hashKeyLen = 32

// newKeys generates an AES-256-GCM keyset and an HMAC key.
func newKeys(tenant string) (*keys, error) {
	h, err := keyset.NewHandle(aead.AES256GCMKeyTemplate())
	if err != nil {
		return nil, fmt.Errorf("sealed: new keyset: %w", err)
	}

	hashKey := make([]byte, hashKeyLen)
	if _, err := rand.Read(hashKey); err != nil {
		return nil, fmt.Errorf("sealed: new key of hashes: %w", err)
	}
	return keysFromHandle(tenant, h, hashKey)
}

func keysFromHandle(tenant string, h *keyset.Handle, hashKey []byte) (*keys, error) {
	a, err := aead.New(h)
	if err != nil {
		return nil, fmt.Errorf("sealed: keyset: %w", err)
	}

	k := &keys{tenant: tenant, handle: h, aead: a, hashKey: hashKey}
	for i := range h.Len() {
		e, err := h.Entry(i)
		if err != nil {
			return nil, fmt.Errorf("sealed: keyset: %w", err)
		}

		var material secretdata.Bytes
		if key, ok := e.Key().(*aesgcm.Key); ok {
			material = key.KeyBytes()
		}
		k.ids = append(k.ids, e.KeyID())
		k.aesKeys = append(k.aesKeys, material)

		if e.IsPrimary() {
			k.primary = keyName(e.KeyID())
		}
	}
	return k, nil
}

func keyName(id uint32) string { return fmt.Sprintf("%08x", id) }

// withNewPrimary returns a copy of the keys with an added primary key. The HMAC key stays the same, so that
// stored hashes still match.
func (k *keys) withNewPrimary() (*keys, error) {
	m := keyset.NewManagerFromHandle(k.handle)
	id, err := m.Add(aead.AES256GCMKeyTemplate())
	if err == nil {
		err = m.SetPrimary(id)
	}
	if err != nil {
		return nil, fmt.Errorf("sealed: add a key: %w", err)
	}

	h, err := m.Handle()
	if err != nil {
		return nil, fmt.Errorf("sealed: add a key: %w", err)
	}
	return keysFromHandle(k.tenant, h, k.hashKey)
}

// encode serializes the keys as a keyBundle. The result is secret until it is wrapped.
func (k *keys) encode() ([]byte, error) {
	var set bytes.Buffer
	if err := insecurecleartextkeyset.Write(k.handle, keyset.NewBinaryWriter(&set)); err != nil {
		return nil, fmt.Errorf("sealed: encode keyset: %w", err)
	}
	return json.Marshal(keyBundle{Keyset: set.Bytes(), Hash: k.hashKey})
}

func decodeKeys(tenant string, data []byte) (*keys, error) {
	var b keyBundle
	if err := json.Unmarshal(data, &b); err != nil || len(b.Hash) != hashKeyLen {
		return nil, fmt.Errorf("sealed: keys of %s have an unknown format", tenant) // err could quote key material
	}

	h, err := insecurecleartextkeyset.Read(keyset.NewBinaryReader(bytes.NewReader(b.Keyset)))
	if err != nil {
		return nil, fmt.Errorf("sealed: keyset of %s has an unknown format", tenant)
	}
	return keysFromHandle(tenant, h, b.Hash)
}

// hash returns the hex HMAC of parts. Unlike a plain hash, it cannot confirm a guess without the tenant's keys.
func (k *keys) hash(what string, parts ...string) string {
	return hex.EncodeToString(k.mac(what, parts...))
}

func (k *keys) mac(what string, parts ...string) []byte {
	return k.macOf(encodeAAD(what, parts...))
}

// macOf returns the HMAC of a message.
func (k *keys) macOf(message []byte) []byte {
	h, ok := k.macs.Get().(hash.Hash)
	if !ok {
		h = hmac.New(sha256.New, k.hashKey)
	}
	defer k.macs.Put(h)

	h.Reset()
	h.Write(message) // never fails
	return h.Sum(nil)
}
