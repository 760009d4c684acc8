// Package password hashes the passwords of members with Argon2id, and rejects those that are easy to guess.
//
// A password is keyed with the servers' pepper before it is hashed. Whoever gets only the hashes therefore
// cannot test guesses against them.
package password

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"time"

	"golang.org/x/crypto/argon2"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/waits"
)

// The parameters are the minimum that OWASP recommends for Argon2id.
const (
	memoryKiB  = 19 << 10
	iterations = 2
	lanes      = 1
	saltBytes  = 16
	keyBytes   = 32
)

// hashPrefix starts a hash in the PHC string format. It names the parameters, so that a later release can raise them.
var hashPrefix = fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$", argon2.Version, memoryKiB, iterations, lanes)

const (
	maxConcurrentHashes = 4
	maxWait             = 10 * time.Second // for a turn to hash
	maxWaitingPerTenant = 256              // about as many as one core hashes in that time
)

// Hasher hashes a few passwords at a time, so that sign-ins cannot take all of a node's memory or CPUs. It is safe for
// concurrent use.
type Hasher struct {
	pepper []byte
	queue  *fair.Queue
}

// NewHasher returns a hasher that uses at most half of the CPUs for one tenant, see [fair.WithTenant].
func NewHasher(pepper []byte) *Hasher {
	slots := min(max(1, runtime.GOMAXPROCS(0)/2), maxConcurrentHashes)
	queue := fair.New(fair.Config{Name: waits.Password, Slots: slots, Reserved: 1, MaxTurns: maxWaitingPerTenant})
	return &Hasher{pepper: pepper, queue: queue}
}

// Hash returns the stored form of a password, with a new salt.
func (h *Hasher) Hash(ctx context.Context, password string) (string, error) {
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt) // never fails
	return h.hashWithSalt(ctx, password, salt)
}

// Matches reports whether a password has a stored hash. An empty or unreadable hash matches nothing, and takes as long
// to check as any other.
func (h *Hasher) Matches(ctx context.Context, password, stored string) (bool, error) {
	encodedSalt, _, _ := strings.Cut(strings.TrimPrefix(stored, hashPrefix), "$")
	salt, _ := base64.RawStdEncoding.DecodeString(encodedSalt)

	hash, err := h.hashWithSalt(ctx, password, salt)
	return err == nil && hmac.Equal([]byte(hash), []byte(stored)), err
}

func (h *Hasher) hashWithSalt(ctx context.Context, password string, salt []byte) (string, error) {
	turn, err := h.awaitTurn(ctx)
	if err != nil {
		return "", err
	}
	defer turn.End()

	mac := hmac.New(sha256.New, h.pepper)
	_, _ = mac.Write([]byte("granary password 1\x00" + password))
	key := argon2.IDKey(mac.Sum(nil), salt, iterations, memoryKiB, lanes, keyBytes)

	encode := base64.RawStdEncoding.EncodeToString
	return hashPrefix + encode(salt) + "$" + encode(key), nil
}

func (h *Hasher) awaitTurn(ctx context.Context) (*fair.Turn, error) {
	wait, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()

	turn, err := h.queue.Take(wait, fair.TenantOf(ctx))
	if err == nil || ctx.Err() != nil {
		return turn, err
	}

	const message = "Too many people are signing in right now. Retry later."
	if full, ok := errors.AsType[*fair.FullError](err); ok {
		return nil, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonBusy, message).After(full.RetryAfter)
	}
	return nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, message).After(time.Second)
}
