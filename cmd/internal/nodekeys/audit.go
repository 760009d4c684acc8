package nodekeys

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/sealed"
)

const (
	// storedAuditKeyName names the secret that signs checkpoints while audit.key_file is not set.
	storedAuditKeyName = "audit-signing-key"
	// auditKeyCheckTimeout keeps a slow store from delaying the start for the sake of a warning.
	auditKeyCheckTimeout = 5 * time.Second
)

// StoredAuditSigner loads the key that signs checkpoints while audit.key_file is not set. In a production cluster, it
// warns of the risk.
func (s Secrets) StoredAuditSigner(ctx context.Context, isProductionCluster bool) (*auditchain.Signer, error) {
	text, err := s.Get(ctx, storedAuditKeyName, auditchain.NewKeyPEM)
	if err != nil {
		return nil, err
	}

	if isProductionCluster {
		s.log.Warn("audit log checkpoints are signed with a key stored in the database, so anyone with write " +
			"access and the master key can forge them; set audit.key_file")
	}
	return auditchain.ParseSigner(text)
}

// ReadAuditSigner loads the key in audit.key_file.
func ReadAuditSigner(path string) (*auditchain.Signer, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("audit.key_file: %w", err)
	}

	signer, err := auditchain.ParseSigner(text)
	if err != nil {
		return nil, fmt.Errorf("audit.key_file %s: %w", path, err)
	}
	return signer, nil
}

// StoredAuditKeys returns the public half of the audit key that a server has generated in its store, or nothing if no
// server ran without audit.key_file.
func StoredAuditKeys(ctx context.Context, store *sealed.Store) (auditchain.PublicKeys, error) {
	text, err := store.FindSecret(ctx, storedAuditKeyName)
	if errors.Is(err, storeapi.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	signer, err := auditchain.ParseSigner(text)
	if err != nil {
		return nil, err
	}
	return signer.Public(), nil
}

// WarnOfReplacedAuditKey says what to do if stored checkpoints have a signature that the configured key cannot verify.
//
// The server does not trust the stored key by itself. The purpose of audit.key_file is that whoever has the database
// and the master key cannot forge checkpoints, and they could store a key of their own.
func WarnOfReplacedAuditKey(ctx context.Context, chain *auditchain.Service, store *sealed.Store) {
	ctx, cancel := context.WithTimeout(ctx, auditKeyCheckTimeout)
	defer cancel()

	unknown, err := chain.UnknownKeys(ctx)
	if err != nil {
		chain.Logger.Warn("failed to check which keys have signed the audit log", "error", err)
		return
	}

	for _, id := range unknown {
		if public := storedPublicKey(ctx, store, id); public != "" {
			chain.Logger.Warn("earlier audit checkpoints were signed with the key that the server generated, so "+
				"granary audit verify fails; if you have set audit.key_file since, append public_key to that file "+
				"and restart",
				"key_id", id, "public_key", public)
			continue
		}
		chain.Logger.Warn("earlier audit checkpoints were signed with an unknown key, so granary audit verify fails; "+
			"if you have replaced the key, append the previous public key to the file in audit.key_file and restart",
			"key_id", id)
	}
}

// storedPublicKey returns the public half of the stored audit key in PEM if it has the given id, and otherwise "".
func storedPublicKey(ctx context.Context, store *sealed.Store, id string) string {
	keys, err := StoredAuditKeys(ctx, store)
	if err != nil || keys[id] == nil {
		return ""
	}
	text, err := keys.PEM()
	if err != nil {
		return ""
	}
	return string(text)
}
