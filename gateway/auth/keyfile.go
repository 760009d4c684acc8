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
	"path/filepath"
)

const pemType = "PRIVATE KEY" // PKCS #8

// ErrKey is a signing key that cannot be used; the text says why, never what it is.
var ErrKey = errors.New("auth: signing key")

// ErrKeyFile is a key file that cannot be used; the text says why.
var ErrKeyFile = errors.New("auth: key file")

// loadKey reads the key at path and makes a new one when there is none. Two
// processes that start together end up with the same key.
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
	if mode := info.Mode().Perm(); exposed(mode, ownerOf(info), os.Geteuid()) {
		return nil, fmt.Errorf("%w: %s has mode %04o and is accessible to other users (use 0600, or 0640 if root owns it)", ErrKeyFile, path, mode)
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

// root is the id of the system's own user.
const root = 0

// exposed tells whether a key file is open to more than it has to be. A file of root's may be
// read by one group: a server that runs as somebody else has its keys so, from packages in
// /etc and from secrets that are mounted into a container.
func exposed(mode fs.FileMode, owner, user int) bool {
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

// NewKeyPEM makes a signing key in the form key files have: secret PEM text.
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

// createKey writes a new key whole or not at all, and never over another: the
// link fails when the name is taken.
func createKey(path string) (err error) {
	text, err := NewKeyPEM()
	if err != nil {
		return err
	}
	tmp, err := os.CreateTemp(filepath.Dir(path), ".key-*") // mode 0600
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(tmp.Name())) }()
	_, err = tmp.Write(text)
	if err = errors.Join(err, tmp.Sync(), tmp.Close()); err != nil {
		return err
	}
	return os.Link(tmp.Name(), path)
}
