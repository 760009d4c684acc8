package embedded

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"granary.dev/granary/internal/domain/storeapi"
)

// Chunks and vectors have many rows, so their keys are short: numbers stand for scope, attempt and model. These
// subqueries look a number up within the tenant, in the transaction that uses it.
const (
	scopeNumberSQL   = `(SELECT number FROM scopes WHERE tenant = ?1 AND uid = ?2)`
	attemptNumberSQL = `(SELECT number FROM attempts WHERE tenant = ?1 AND uid = ?2 AND attempt = ?3)`
	modelNumberSQL   = `(SELECT number FROM models WHERE name = ?4)`
)

// shortHashSQL is shortHash of an SQL expression.
func shortHashSQL(hash string) string {
	return strings.ReplaceAll(`iif(length(#) = 64 AND lower(#) = #, coalesce(unhex(#), #), #)`, "#", hash)
}

// scopeNumber returns the number of a scope, and allocates one if needed.
func scopeNumber(t *txn, sc storeapi.Scope) (int64, error) {
	return findOrCreateNumber(t, `SELECT number FROM scopes WHERE tenant = ?1 AND uid = ?2`,
		`INSERT INTO scopes (tenant, uid) VALUES (?1, ?2) RETURNING number`, sc.Tenant, sc.UID)
}

func modelNumber(t *txn, name string) (int64, error) {
	return findOrCreateNumber(t, `SELECT number FROM models WHERE name = ?1`,
		`INSERT INTO models (name) VALUES (?1) RETURNING number`, name)
}

// Models lists the embedding models that chunks or vectors have used.
func (s *Store) Models(ctx context.Context) (names []string, err error) {
	return queryAll(ctx, s.read, `SELECT name FROM models WHERE name <> ''`, nil, oneColumn[string])
}

func findOrCreateNumber(t *txn, find, add string, key ...any) (number int64, err error) {
	found, err := t.row(find, key, &number)
	if err == nil && !found {
		_, err = t.row(add, key, &number)
	}
	return number, err
}

// forgetScope removes the number of a scope that has no rows.
func forgetScope(t *txn, sc storeapi.Scope) error {
	return t.exec(`
		DELETE FROM scopes WHERE tenant = ?1 AND uid = ?2
		  AND NOT EXISTS (SELECT 1 FROM attempts WHERE tenant = ?1 AND uid = ?2)
		  AND NOT EXISTS (SELECT 1 FROM `+vectorKeys+` WHERE scope = scopes.number)`, sc.Tenant, sc.UID)
}

// shortHash returns the stored form of a hash: raw bytes for a hex SHA-256, and otherwise the string itself.
func shortHash(hash string) any {
	b, err := hex.DecodeString(hash)
	if err != nil || len(b) != sha256.Size || strings.ToLower(hash) != hash {
		return hash
	}
	return b
}

// longHash reverses shortHash.
type longHash string

// Scan implements sql.Scanner.
func (h *longHash) Scan(src any) error {
	switch src := src.(type) {
	case []byte:
		*h = longHash(hex.EncodeToString(src))
	case string:
		*h = longHash(src)
	default:
		return storeapi.ErrCorrupt
	}
	return nil
}
