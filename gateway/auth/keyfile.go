package auth

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"granary.dev/granary/internal/atomicfile"
)

const pemType = "PRIVATE KEY" // PKCS #8

// ErrKey is the error for an invalid signing key. Its text never contains the key.
var ErrKey = errors.New("auth: signing key")

// ErrKeyFile is the error for an unusable key file.
var ErrKeyFile = errors.New("auth: key file")

// loadKey reads the key at path, or creates one. Two processes that start together end up with the same key.
func loadKey(path string) (ed25519.PrivateKey, error) {
	key, err := readKey(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if err := createKey(path); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("%w: create: %w", ErrKeyFile, err)
	}
	return readKey(path)
}

func readKey(path string) (ed25519.PrivateKey, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeyFile, err)
	}
	if mode := info.Mode().Perm(); hasLoosePermissions(mode, ownerOf(info), os.Geteuid()) {
		return nil, fmt.Errorf(
			"%w: %s has mode %04o and is accessible to other users (use 0600, or 0640 if root owns it)",
			ErrKeyFile,
			path,
			mode,
		)
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeyFile, err)
	}
	key, err := parseKey(raw)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrKeyFile, path, err)
	}
	return key, nil
}

// root is the superuser's uid.
const root = 0

// hasLoosePermissions reports whether a key file's permissions are too loose. A file owned by root may be
// group-readable, because a non-root server gets its keys that way from packages in /etc and from mounted secrets.
func hasLoosePermissions(mode fs.FileMode, owner, user int) bool {
	if owner == root && user != root {
		return mode&0o037 != 0
	}
	return mode&0o077 != 0
}

func parseKey(text []byte) (ed25519.PrivateKey, error) {
	block, _ := pem.Decode(text)
	if block == nil || block.Type != pemType {
		return nil, fmt.Errorf("%w: no PEM block %q found", ErrKey, pemType)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%w: not a PKCS #8 key", ErrKey)
	}
	key, ok := parsed.(ed25519.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%w: got %T, expected an Ed25519 key", ErrKey, parsed)
	}
	return key, nil
}

// NewKeyPEM generates a secret signing key in the PEM form of key files.
func NewKeyPEM() ([]byte, error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKey, err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKey, err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der}), nil
}

// createKey writes a new key, and never overwrites one.
func createKey(path string) error {
	text, err := NewKeyPEM()
	if err != nil {
		return err
	}
	return atomicfile.Create(path, text)
}
