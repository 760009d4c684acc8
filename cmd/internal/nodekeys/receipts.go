package nodekeys

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"

	"granary.dev/granary/gateway/auth"
)

// ReadReceiptKey returns the PEM file with the key that signs erasure receipts. It generates a missing one.
func ReadReceiptKey(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return text, err
	}

	if text, err = auth.NewKeyPEM(); err != nil {
		return nil, err
	}
	return text, writeDurable(path, text)
}

// ParseReceiptKey parses a PEM block with an Ed25519 key in PKCS #8.
func ParseReceiptKey(text []byte) (ed25519.PrivateKey, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("no PEM block found")
	}

	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, errors.New("not a PKCS #8 key")
	}

	key, ok := parsed.(ed25519.PrivateKey)
	if !ok {
		return nil, errors.New("not an Ed25519 key")
	}
	return key, nil
}
