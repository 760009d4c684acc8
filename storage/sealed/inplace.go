package sealed

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"slices"

	"github.com/tink-crypto/tink-go/v2/insecuresecretdataaccess"
)

// inPlaceOpener decrypts the frames of a stream, or a batch of blocks, in place. Tink allocates a buffer for each, which
// for a large index costs as much as the decryption. Tink's layout is prefix, nonce, ciphertext and tag.
type inPlaceOpener struct {
	source *keys
	id     uint32
	gcm    cipher.AEAD // the cipher of key id; nil falls back to Tink
}

// open is [keys.open]. It overwrites b, unless its key is unknown.
func (p *inPlaceOpener) open(k *keys, b, aad []byte) ([]byte, error) {
	if !hasHeader(b) {
		return nil, errUnsealed
	}
	aad[0] = b[1]
	return p.openBody(k, b[headLen:], aad)
}

// openBody is [keys.openBody]. It overwrites body, unless its key is unknown.
func (p *inPlaceOpener) openBody(k *keys, body, aad []byte) ([]byte, error) {
	if k.destroyed.Load() || !k.hasKeyFor(body) {
		return k.openBody(body, aad)
	}
	if id := binary.BigEndian.Uint32(body[1:]); p.source != k || p.id != id {
		*p = inPlaceOpener{k, id, k.gcm(id)}
	}
	if p.gcm == nil || len(body) < keyIDLen+p.gcm.NonceSize() {
		return k.openBody(body, aad)
	}
	nonce, sealed := body[keyIDLen:][:p.gcm.NonceSize()], body[keyIDLen+p.gcm.NonceSize():]
	plain, err := p.gcm.Open(sealed[:0], nonce, sealed, aad)
	if err != nil {
		return nil, errTampered
	}
	return plain, nil
}

// gcm returns the AES-GCM cipher of one of the keys. It returns nil if the key has another type.
func (k *keys) gcm(id uint32) cipher.AEAD {
	key := k.aesKeys[slices.Index(k.ids, id)]
	block, err := aes.NewCipher(key.Data(insecuresecretdataaccess.Token{}))
	if err != nil {
		return nil
	}
	gcm, _ := cipher.NewGCM(block) // nil in FIPS 140-only mode
	return gcm
}
