package node

import (
	"context"
	"crypto/rand"
	"fmt"
)

// Secrets that a server generates are encrypted in the store, except those of --dev: people need to read its
// signing key and tokens, and development servers on one database share the master key itself. Configured
// secrets, such as signing keys, certificates and gossip keys, are never copied to the store.

// secretBytes is the length of random secrets.
const secretBytes = 32

// randomSecret returns a stored secret of random bytes, see storedSecret.
func (n *Node) randomSecret(ctx context.Context, name string) ([]byte, error) {
	out, err := n.storedSecret(ctx, name, func() ([]byte, error) {
		out := make([]byte, secretBytes)
		_, err := rand.Read(out)
		return out, err
	})
	if err == nil && len(out) != secretBytes {
		err = fmt.Errorf("the secret %s has %d bytes, not %d", name, len(out), secretBytes)
	}
	return out, err
}

// storedSecret reads a secret from the encrypted store. The first node that needs it creates it.
func (n *Node) storedSecret(ctx context.Context, name string, made func() ([]byte, error)) (out []byte, err error) {
	err = n.retryWhileUnreachable(ctx, func() error {
		out, err = n.sealed.Secret(ctx, name, made)
		return err
	})
	return out, err
}

// devSecret reads an unencrypted secret that the development servers on one database share. The first one
// creates it.
func (n *Node) devSecret(ctx context.Context, name string, first func() ([]byte, error)) (value []byte, err error) {
	err = n.retryWhileUnreachable(ctx, func() error {
		value, err = n.database.Secret(ctx, name, first)
		return err
	})
	return value, err
}
