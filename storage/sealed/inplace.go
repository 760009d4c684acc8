package sealed

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"slices"

	"github.com/tink-crypto/tink-go/v2/aead/aesgcm"
	"github.com/tink-crypto/tink-go/v2/insecuresecretdataaccess"
)

// inPlace opens the frames of one thing where they lie. Tink gives each new memory, which for a
// large index costs as much as to decrypt it. Its form is prefix, nonce, ciphertext and tag.
type inPlaceOpener struct {
	of  *keys
	id  uint32
	gcm cipher.AEAD // of that key; nil: it is of a kind that only tink knows
}

// openBody is [keys.openBody]. It overwrites body, unless its key is unknown.
func (p *inPlaceOpener) openBody(k *keys, body, aad []byte) ([]byte, error) {
	if k.destroyed.Load() || !k.hasKeyFor(body) {
		return k.openBody(body, aad)
	}
	if id := binary.BigEndian.Uint32(body[1:]); p.of != k || p.id != id {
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

// gcm gives the cipher of a key that is there; nil if it is not one that this package makes.
func (k *keys) gcm(id uint32) cipher.AEAD {
	entry, err := k.handle.Entry(slices.Index(k.ids, id))
	if err != nil {
		return nil
	}
	key, ok := entry.Key().(*aesgcm.Key)
	if !ok {
		return nil
	}
	block, err := aes.NewCipher(key.KeyBytes().Data(insecuresecretdataaccess.Token{}))
	if err != nil {
		return nil
	}
	gcm, _ := cipher.NewGCM(block) // nil where only approved nonces are allowed
	return gcm
}
