// Package apikey generates and parses API keys.
//
// A key has the form grnk_TENANT_ID_SECRETCHECK: a prefix for secret scanners, its tenant, an id of 16 characters, 256
// random bits, and a checksum. The checksum distinguishes a mistyped key from a revoked one without a lookup. Only a
// MAC under the servers' pepper is stored ([Key.MAC]).
//
// Part of the id is a MAC too ([Key.Issued]), so forged keys are rejected without a lookup and activate no grain.
package apikey

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"regexp"
	"strings"
)

// Prefix begins every key, and no token.
const Prefix = "grnk_"

const (
	idBytes     = 10 // 16 characters
	tagBytes    = 4  // of those; a guess succeeds once in 2^32
	secretBytes = 32
	sumBytes    = 4
)

// encoding is lower-case base32, which needs no escaping in a header, a shell or a file name.
var encoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

var (
	idLength   = encoding.EncodedLen(idBytes)
	restLength = encoding.EncodedLen(secretBytes + sumBytes)
	tenants    = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
)

// ErrShape means that a string is not a well-formed key: it is mistyped, truncated or forged.
var ErrShape = errors.New("apikey: malformed API key")

// Key is an API key. It prints as [redacted]; [Key.Reveal] returns the text.
type Key struct {
	Tenant string
	ID     string
	text   string
}

// New generates a key for a tenant, with an id that holders of the pepper can verify.
func New(tenant string, pepper []byte) (Key, error) {
	if !tenants.MatchString(tenant) {
		return Key{}, fmt.Errorf("apikey: invalid tenant id %q", tenant)
	}
	random := make([]byte, idBytes+secretBytes)
	if _, err := rand.Read(random); err != nil {
		return Key{}, fmt.Errorf("apikey: %w", err)
	}
	copy(random[idBytes-tagBytes:idBytes], tag(tenant, random[:idBytes-tagBytes], pepper))
	id := encoding.EncodeToString(random[:idBytes])
	head := Prefix + tenant + "_" + id + "_"
	return Key{Tenant: tenant, ID: id, text: head + encoding.EncodeToString(sealed(head, random[idBytes:]))}, nil
}

// tag proves that a holder of the pepper chose an id's first part.
func tag(tenant string, chosen, pepper []byte) []byte {
	mac := hmac.New(sha256.New, pepper)
	_, _ = io.WriteString(mac, "granary api key id 1\x00"+tenant+"\x00")
	_, _ = mac.Write(chosen)
	return mac.Sum(nil)[:tagBytes]
}

// Issued reports whether a holder of the pepper generated the key's id. Only its tenant knows whether the key is still
// valid.
func (k Key) Issued(pepper []byte) bool {
	name, err := encoding.DecodeString(k.ID)
	return err == nil && len(name) == idBytes &&
		hmac.Equal(name[idBytes-tagBytes:], tag(k.Tenant, name[:idBytes-tagBytes], pepper))
}

// sealed returns the secret followed by the checksum of the whole key.
func sealed(head string, secret []byte) []byte {
	sum := crc32.NewIEEE()
	_, _ = io.WriteString(sum, head)
	_, _ = sum.Write(secret)
	return binary.BigEndian.AppendUint32(append(make([]byte, 0, secretBytes+sumBytes), secret...), sum.Sum32())
}

// Parse reads a key. Errors are [ErrShape].
func Parse(text string) (Key, error) {
	tenant, rest, ok := strings.Cut(strings.TrimPrefix(text, Prefix), "_")
	id, rest, ok2 := strings.Cut(rest, "_")
	if !ok || !ok2 || !strings.HasPrefix(text, Prefix) || len(id) != idLength || len(rest) != restLength ||
		!tenants.MatchString(tenant) {
		return Key{}, ErrShape
	}
	data, err := encoding.DecodeString(rest)
	if err != nil || len(data) != secretBytes+sumBytes {
		return Key{}, ErrShape
	}
	if name, err := encoding.DecodeString(id); err != nil || encoding.EncodeToString(name) != id {
		return Key{}, ErrShape
	}
	head := text[:len(text)-restLength]
	// Re-encode, so that a key has only one valid spelling.
	if encoding.EncodeToString(sealed(head, data[:secretBytes])) != rest {
		return Key{}, ErrShape
	}
	return Key{Tenant: tenant, ID: id, text: text}, nil
}

// MAC returns the stored form of the key: 32 bytes that are useless without the servers' pepper.
func (k Key) MAC(pepper []byte) []byte {
	mac := hmac.New(sha256.New, pepper)
	_, _ = io.WriteString(mac, k.text)
	return mac.Sum(nil)
}

// Matches reports, in constant time, whether mac is the key's.
func (k Key) Matches(mac, pepper []byte) bool { return hmac.Equal(mac, k.MAC(pepper)) }

const redacted = "[redacted]"

// Reveal returns the key's text, for its owner.
func (k Key) Reveal() string { return k.text }

// Format implements fmt.Formatter, which unlike a Stringer redacts under every verb.
func (Key) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, redacted) }

// String implements fmt.Stringer.
func (Key) String() string { return redacted }

// LogValue implements slog.LogValuer.
func (Key) LogValue() slog.Value { return slog.StringValue(redacted) }

// MarshalText implements encoding.TextMarshaler, which JSON uses.
func (Key) MarshalText() ([]byte, error) { return []byte(redacted), nil }
