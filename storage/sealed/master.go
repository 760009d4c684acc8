package sealed

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/tink-crypto/tink-go/v2/aead"
	"github.com/tink-crypto/tink-go/v2/aead/aesgcm"
	"github.com/tink-crypto/tink-go/v2/insecuresecretdataaccess"
	"github.com/tink-crypto/tink-go/v2/keyset"
	"github.com/tink-crypto/tink-go/v2/secretdata"
	"github.com/tink-crypto/tink-go/v2/tink"
)

// ErrMasterKey means that the required master key is not among those provided.
var ErrMasterKey = errors.New("sealed: the master key is missing")

// masterKeyLen is the length of a master key, in bytes.
const masterKeyLen = 32

// Secret is text that holds master keys; it prints as [redacted].
type Secret []byte

// Format implements fmt.Formatter for every verb.
func (Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// LogValue implements slog.LogValuer.
func (Secret) LogValue() slog.Value { return slog.StringValue(redacted) }

// Master holds the master keys. The first one, the primary, wraps; all of them unwrap. It is safe for concurrent
// use.
type Master struct {
	load func(context.Context) (Secret, error) // nil if the keys never change
	add  func(context.Context) error           // creates a new primary key; nil without a KMS

	mu   sync.RWMutex
	ids  []uint32
	aead tink.AEAD
}

// Format implements fmt.Formatter for every verb.
func (m *Master) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// NewMasterKey generates a master key, as one line in the format that OpenMaster reads.
func NewMasterKey() (Secret, error) {
	key := make([]byte, masterKeyLen)
	if _, err := rand.Read(key); err != nil {
		return nil, fmt.Errorf("sealed: new master key: %w", err)
	}
	return Secret(base64.StdEncoding.EncodeToString(key) + "\n"), nil
}

// OpenMaster reads the master keys from the text that load returns. Each line is a 32-byte key in base64; empty
// lines and lines that start with # are ignored. load is called again whenever a key is missing, so keys can be
// added while the node runs.
func OpenMaster(ctx context.Context, load func(context.Context) (Secret, error)) (*Master, error) {
	m := &Master{load: load}
	return m, m.Reload(ctx)
}

// FixedMaster reads master keys that do not change while the node runs.
func FixedMaster(text Secret) (*Master, error) {
	m := &Master{}
	return m, m.set(text)
}

// Reload reads the keys again.
func (m *Master) Reload(ctx context.Context) error {
	if m.load == nil {
		return nil
	}
	text, err := m.load(ctx)
	if err != nil {
		return err
	}
	return m.set(text)
}

// set parses text and replaces the keys. On an error, the current keys stay in use.
func (m *Master) set(text Secret) error {
	manager := keyset.NewManager()
	var ids []uint32
	line := 0
	for l := range strings.Lines(string(text)) {
		line++
		l = strings.TrimSpace(l)
		if l == "" || strings.HasPrefix(l, "#") {
			continue
		}

		// Errors give the line number only, because the line may be a key.
		raw, err := base64.StdEncoding.DecodeString(l)
		if err != nil || len(raw) != masterKeyLen {
			return fmt.Errorf("%w: line %d must be %d bytes in base64", ErrMasterKey, line, masterKeyLen)
		}
		id, err := addMasterKey(manager, raw, len(ids) == 0)
		if err != nil {
			return fmt.Errorf("%w: line %d: %w", ErrMasterKey, line, err)
		}
		ids = append(ids, id)
	}
	if len(ids) == 0 {
		return fmt.Errorf("%w: no key was provided", ErrMasterKey)
	}

	h, err := manager.Handle()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrMasterKey, err)
	}
	a, err := aead.New(h)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrMasterKey, err)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.ids = ids
	m.aead = a
	return nil
}

// addMasterKey adds a key to a keyset. The key's ID is derived from the key, so that all nodes agree on it.
func addMasterKey(manager *keyset.Manager, raw []byte, primary bool) (uint32, error) {
	sum := sha256.Sum256(append([]byte("granary master key\x00"), raw...))
	id := cmp.Or(binary.BigEndian.Uint32(sum[:]), 1)

	params, err := aesgcm.NewParameters(aesgcm.ParametersOpts{
		KeySizeInBytes: masterKeyLen,
		IVSizeInBytes:  gcmNonceLen,
		TagSizeInBytes: gcmTagLen,
		Variant:        aesgcm.VariantTink,
	})
	if err != nil {
		return 0, err
	}
	key, err := aesgcm.NewKey(secretdata.NewBytesFromData(raw, insecuresecretdataaccess.Token{}), id, params)
	if err != nil {
		return 0, err
	}

	if _, err := manager.AddKey(key); err != nil {
		return 0, errors.New("duplicate key")
	}
	if primary {
		err = manager.SetPrimary(id)
	}
	return id, err
}

// IDs returns the IDs of the keys, starting with the primary.
func (m *Master) IDs() []string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	out := make([]string, len(m.ids))
	for i, id := range m.ids {
		out[i] = keyName(id)
	}
	return out
}

// wrap encrypts plain with the primary key, and also returns that key's ID.
func (m *Master) wrap(plain, aad []byte) (wrapped []byte, id string, err error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	wrapped, err = m.aead.Encrypt(plain, aad)
	if err != nil {
		return nil, "", fmt.Errorf("sealed: wrap keys: %w", err)
	}
	return wrapped, keyName(m.ids[0]), nil
}

// unwrap decrypts what wrap encrypted with key id. If that key is unknown it reloads the keys, because the key
// may have been added since.
func (m *Master) unwrap(ctx context.Context, id string, wrapped, aad []byte) ([]byte, error) {
	if !slices.Contains(m.IDs(), id) {
		if err := m.Reload(ctx); err != nil {
			return nil, err
		}
		if known := m.IDs(); !slices.Contains(known, id) {
			return nil, fmt.Errorf("%w: need key %s, have %s", ErrMasterKey, id, strings.Join(known, ", "))
		}
	}

	m.mu.RLock()
	defer m.mu.RUnlock()
	plain, err := m.aead.Decrypt(wrapped, aad)
	if err != nil {
		return nil, errTampered
	}
	return plain, nil
}
