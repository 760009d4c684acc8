package sealed

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"granary.dev/granary/storage/internal/codec"
)

// A sealed value is codec.SealedMark, a byte with the format version and flags, and Tink's ciphertext.
const (
	formatOne  = 0x10
	formatMask = 0xf0
	flagPacked = 1 // the plaintext is compressed with zstd
	flagStore  = 2 // encrypted with the store keys, not the tenant's
	flagRow    = 4 // on recorded responses, for first-release nodes in the same cluster
	flagBlock  = 4 // on chunks, see sealBlock
	flagShort  = 8 // on chunks, see sealChunk; on vectors, see codec.BareSteps

	headLen = 2

	// Tink's ciphertext is a prefix (tinkStartByte and the 4-byte key ID), the nonce, the data and the tag.
	tinkStartByte = 1
	keyIDLen      = 5
	gcmNonceLen   = 12
	gcmTagLen     = 16
)

// The reasons why a value cannot be decrypted.
var (
	errUnknownKey = errors.New("encrypted with a key that the tenant does not have")
	errTampered   = errors.New("decryption failed: the value was modified or moved")
	errUnsealed   = errors.New("the value is not encrypted")
	errDestroyed  = errors.New("the tenant's keys were destroyed")
	errNoKeys     = errors.New("the tenant has no keys")
)

// encodeAAD returns the associated data (AAD) that binds a value to its kind and location. Each part is
// length-prefixed, so that different locations never have the same encoding.
func encodeAAD(what string, parts ...string) []byte {
	n := 1 + len(what)
	for _, p := range parts {
		n += 2 + len(p)
	}

	b := make([]byte, 1, n+4) // byte 0 is reserved for the flags
	b = appendText(b, what)
	for _, p := range parts {
		b = appendText(b, p)
	}
	return b
}

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// cutText reverses appendText.
func cutText(b []byte) (s, rest []byte, ok bool) {
	n, used := binary.Uvarint(b)
	if used <= 0 || n > uint64(len(b)-used) {
		return nil, nil, false
	}
	return b[used : used+int(n)], b[used+int(n):], true
}

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }

// seal encrypts plain with the primary key. It writes the flags into aad[0], so that they are authenticated too.
func (k *keys) seal(plain, aad []byte, flags byte) ([]byte, error) {
	if k.destroyed.Load() {
		return nil, errDestroyed
	}

	aad[0] = formatOne | flags
	body, err := k.aead.Encrypt(plain, aad)
	if err != nil {
		return nil, fmt.Errorf("encrypt: %w", err)
	}

	out := make([]byte, headLen, headLen+len(body))
	out[0], out[1] = codec.SealedMark, aad[0]
	return append(out, body...), nil
}

// open reverses seal.
func (k *keys) open(b, aad []byte) ([]byte, error) {
	if !hasHeader(b) {
		return nil, errUnsealed
	}
	aad[0] = b[1]
	return k.openBody(b[headLen:], aad)
}

// hasHeader reports whether b starts like a sealed value.
func hasHeader(b []byte) bool {
	return len(b) >= headLen && b[0] == codec.SealedMark && b[1]&formatMask == formatOne
}

// openBody decrypts Tink's ciphertext, the part of a value after the header.
func (k *keys) openBody(body, aad []byte) ([]byte, error) {
	switch {
	case k.destroyed.Load():
		return nil, errDestroyed
	case !k.hasKeyFor(body):
		return nil, errUnknownKey
	}

	plain, err := k.aead.Decrypt(body, aad)
	if err != nil {
		return nil, errTampered // Tink's error has no detail
	}
	return plain, nil
}

// hasKeyFor reports whether the keyset has the key that a ciphertext's prefix names.
func (k *keys) hasKeyFor(body []byte) bool {
	if len(body) < keyIDLen || body[0] != tinkStartByte {
		return false
	}
	return slices.Contains(k.ids, binary.BigEndian.Uint32(body[1:]))
}
