package node

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"os"
	"time"

	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
)

func (c *Completed) checkAuth() error {
	var errs []error
	if c.Auth.KeyFile == "" && !c.storesSigningKey() && len(c.Auth.Issuers) == 0 {
		errs = append(
			errs,
			configErrorf("auth: no authentication is configured; set auth.key_file or auth.issuers, or use --dev"),
		)
	}
	if len(c.Auth.OldKeyFiles) > 0 && c.Auth.KeyFile == "" {
		errs = append(errs, configErrorf("auth.old_key_files requires auth.key_file"))
	}
	if err := c.Auth.Apps.Check(); err != nil {
		errs = append(errs, configErrorf("auth.apps.%w", err))
	}
	if c.Auth.SSOMaxAge < 2*time.Second { // gateways cache access for one
		errs = append(errs, configErrorf("auth.sso_max_age must be at least 2s"))
	}
	if err := auth.CheckIssuers(c.Auth.Issuers); err != nil {
		errs = append(errs, configErrorf("auth.issuers: %w", err))
	}
	if err := c.Auth.Passwords.Check(); err != nil {
		errs = append(errs, configErrorf("auth.passwords.%w", err))
	}
	return errors.Join(errs...)
}

var (
	_ caller.Verifier         = (*auth.Tokens)(nil)
	_ caller.OperatorVerifier = (*auth.Tokens)(nil)
)

// openAuthority sets up token verification, and derives the keys of API keys and upload tokens.
func (n *Node) openAuthority(ctx context.Context) error {
	key, err := n.openSigningKey(ctx)
	if err != nil {
		return err
	}
	n.tokens, err = auth.NewTokens(auth.Config{Local: n.auth, Issuers: n.cfg.Auth.Issuers, Logger: n.log})
	if err != nil {
		return err
	}
	n.push("issuers", func(context.Context) error {
		n.tokens.Close()
		return nil
	})
	if err := n.tokens.Warm(ctx); err != nil {
		return err
	}
	// The pepper of API keys is independent of the signing key, so that they survive its rotation.
	if n.pepper, err = n.secrets.Random(ctx, "api-key-pepper"); err != nil {
		return err
	}
	// All nodes that share the signing key share the key of upload tokens.
	n.uploadKey, err = hkdf.Key(sha256.New, key, nil, "granary upload tokens 1", 32)
	return err
}

// openSigningKey loads the key that signs tokens, and returns the key material for upload tokens. Development
// servers on one database share a key through it, and so accept each other's tokens. A server that relies on
// external issuers has no signing key, and returns a stored random secret.
func (n *Node) openSigningKey(ctx context.Context) (key []byte, err error) {
	switch {
	case n.cfg.storesSigningKey():
		if key, err = n.devSecrets.Get(ctx, "dev-signing-key", auth.NewKeyPEM); err == nil {
			n.auth, err = auth.FromPEM(key)
		}
	case n.cfg.Auth.KeyFile != "":
		if n.auth, err = auth.Open(n.cfg.Auth.KeyFile, n.cfg.Auth.OldKeyFiles...); err == nil {
			key, err = os.ReadFile(n.cfg.Auth.KeyFile)
		}
	default:
		key, err = n.secrets.Random(ctx, "upload-secret")
	}
	return key, err
}

// checkScopeFilter lets the gateway validate the filter of a scoped token.
func checkScopeFilter(text string) error {
	_, err := retrieval.ParseScopeFilter(text)
	return err
}
