// Package nodekeys loads a node's master key, signing keys and secrets, and generates those that are missing.
//
// Secrets that a server generates are encrypted in the store, except those of --dev: people need to read its
// signing key and tokens, and development servers on one database share the master key itself. Configured
// secrets, such as signing keys, certificates and gossip keys, are never copied to the store.
package nodekeys

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"

	"granary.dev/granary/cmd/internal/lifecycle"
)

// secretBytes is the length of random secrets.
const secretBytes = 32

// SecretStore keeps named secrets for all nodes. If one is missing, it stores the result of generate.
type SecretStore[T ~[]byte] interface {
	Secret(ctx context.Context, name string, generate func() ([]byte, error)) (T, error)
}

// Secrets reads the secrets of a starting node. It waits while the database is unreachable.
type Secrets struct {
	read func(ctx context.Context, name string, generate func() ([]byte, error)) ([]byte, error)
	log  *slog.Logger
}

// NewSecrets returns the secrets of a store. The encrypted store and the database return different types of bytes.
func NewSecrets[T ~[]byte](store SecretStore[T], log *slog.Logger) Secrets {
	read := func(ctx context.Context, name string, generate func() ([]byte, error)) ([]byte, error) {
		secret, err := store.Secret(ctx, name, generate)
		return []byte(secret), err
	}
	return Secrets{read: read, log: log}
}

// Get returns a secret. The first node that needs it generates it.
func (s Secrets) Get(ctx context.Context, name string, generate func() ([]byte, error)) (secret []byte, err error) {
	err = lifecycle.RetryWhileUnreachable(ctx, s.log, func() error {
		secret, err = s.read(ctx, name, generate)
		return err
	})
	return secret, err
}

// Random is [Secrets.Get] for a secret of 32 random bytes.
func (s Secrets) Random(ctx context.Context, name string) ([]byte, error) {
	secret, err := s.Get(ctx, name, func() ([]byte, error) {
		random := make([]byte, secretBytes)
		_, err := rand.Read(random)
		return random, err
	})

	if err == nil && len(secret) != secretBytes {
		err = fmt.Errorf("the secret %s has %d bytes, not %d", name, len(secret), secretBytes)
	}
	return secret, err
}
