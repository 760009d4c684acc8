package sealed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// KMS is a key in a key management service. It wraps only the master keys, not tenants' keys, so a node calls
// the service only at startup and when the master key is rotated. bind is the associated data.
type KMS interface {
	Wrap(ctx context.Context, plain Secret, bind []byte) (wrapped []byte, err error)
	Unwrap(ctx context.Context, wrapped, bind []byte) (Secret, error)
}

// kmsBind is the associated data of the wrapped master keys.
var kmsBind = []byte("granary master key 1")

// KMSMaster returns master keys that are kept in the store, wrapped by kms. It creates the first one in a new
// store. name is recorded with them, so that operators can see which KMS key is needed.
func KMSMaster(ctx context.Context, store storeapi.KeyStore, kms KMS, name string) (*Master, error) {
	k := &kmsKeys{store: store, kms: kms, name: name}
	if err := k.createFirst(ctx); err != nil {
		return nil, err
	}

	m, err := OpenMaster(ctx, k.load)
	if m != nil {
		m.add = func(ctx context.Context) error {
			if err := k.add(ctx); err != nil {
				return err
			}
			return m.Reload(ctx)
		}
	}
	return m, err
}

// kmsKeys manages the key record that holds the KMS-wrapped master keys.
type kmsKeys struct {
	store storeapi.KeyStore
	kms   KMS
	name  string
}

// createFirst creates the first master key, unless there is one.
func (k *kmsKeys) createFirst(ctx context.Context) error {
	_, err := k.store.Keys(ctx, storeapi.MasterKeys)
	if !errors.Is(err, storeapi.ErrNotFound) {
		return err
	}

	// A new master key could not unwrap the keys that a store already has.
	hasKeys, err := Exists(ctx, k.store)
	if err != nil {
		return err
	}
	if hasKeys {
		return fmt.Errorf("%w: the store was encrypted without a KMS", ErrMasterKey)
	}

	return k.add(ctx)
}

// load returns the master keys, in the format that OpenMaster reads.
func (k *kmsKeys) load(ctx context.Context) (Secret, error) {
	rec, err := k.store.Keys(ctx, storeapi.MasterKeys)
	if err != nil {
		return nil, err
	}
	text, err := k.kms.Unwrap(ctx, rec.Wrapped, kmsBind)
	if err != nil {
		return nil, fmt.Errorf("%w: %s cannot unwrap it (it was wrapped by %s): %w",
			ErrMasterKey, k.name, rec.Master, err)
	}
	return text, nil
}

// add generates a master key and stores it as the primary.
func (k *kmsKeys) add(ctx context.Context) error {
	for {
		text, err := NewMasterKey()
		if err != nil {
			return err
		}

		now := time.Now()
		next := storeapi.KeyRecord{
			Tenant:  storeapi.MasterKeys,
			Version: 1,
			Master:  k.name,
			Primary: "master",
			Created: now,
			Rotated: now,
		}

		// Keep the previous keys after the new one: records use them until they are rewrapped.
		rec, err := k.store.Keys(ctx, storeapi.MasterKeys)
		switch {
		case err == nil:
			old, err := k.load(ctx)
			if err != nil {
				return err
			}
			text = append(text, old...)
			next.Version = rec.Version + 1
		case !errors.Is(err, storeapi.ErrNotFound):
			return err
		}

		if next.Wrapped, err = k.kms.Wrap(ctx, text, kmsBind); err != nil {
			return fmt.Errorf("sealed: %s cannot wrap the master key: %w", k.name, err)
		}
		err = k.store.PutKeys(ctx, next)
		if next.Version == 1 && errors.Is(err, storeapi.ErrKeysChanged) {
			return nil // another node created the first key, and any key will do
		}
		if !errors.Is(err, storeapi.ErrKeysChanged) {
			return err
		}
	}
}

// HelperKMS calls a KMS through a helper program, which keeps the KMS drivers out of this binary. It runs
// "PROGRAM wrap|unwrap --uri URI --bind TEXT", and passes the data on standard input and output.
type HelperKMS struct {
	Program string
	URI     string
}

// FindKMSHelper returns the configured program. The default is granary-kms, beside this executable or in PATH.
func FindKMSHelper(configured string) string {
	if configured != "" {
		return configured
	}
	if own, err := os.Executable(); err == nil {
		sibling := filepath.Join(filepath.Dir(own), "granary-kms")
		if _, err := os.Stat(sibling); err == nil {
			return sibling
		}
	}
	return "granary-kms"
}

// helperTimeout bounds one run of the helper program.
const helperTimeout = 30 * time.Second

// Wrap implements KMS.
func (h HelperKMS) Wrap(ctx context.Context, plain Secret, bind []byte) ([]byte, error) {
	return h.run(ctx, "wrap", plain, bind)
}

// Unwrap implements KMS.
func (h HelperKMS) Unwrap(ctx context.Context, wrapped, bind []byte) (Secret, error) {
	return h.run(ctx, "unwrap", wrapped, bind)
}

func (h HelperKMS) run(ctx context.Context, what string, in, bind []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, helperTimeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, h.Program, what, "--uri", h.URI, "--bind", string(bind))
	var out, stderr bytes.Buffer
	cmd.Stdin = bytes.NewReader(in)
	cmd.Stdout = &out
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second

	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("%s %s: %w: %s", h.Program, what, err, strings.TrimSpace(stderr.String()))
	}
	return out.Bytes(), nil
}
