package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/domain/storeapi"
)

// The SQLSTATEs that granary_refuse raises. PostgreSQL does not use their class.
const (
	codeBlob      = "GR001" // a blob to claim is missing or belongs to another grain
	codeKey       = "GR002" // an idempotency key is already applied
	codeFence     = "GR003" // the fence is not the current one
	codeFinal     = "GR004" // this and the following map to errors of package protocol
	codeConflict  = "GR005"
	codeNoLease   = "GR006"
	codeLeaseHeld = "GR007"
	codeNotPlaced = "GR008" // for a grain without an owner row
)

// The standard SQLSTATEs that need special handling.
const (
	codeProtocol   = "08P01" // PgBouncer's code for its own errors
	codeForeignKey = "23503"
	codeNoTable    = "42P01"
	codeReadOnly   = "25006" // the primary has become a standby
	codeLockWait   = "55P03" // lock_timeout
	codeTooLong    = "54000" // a key does not fit an index entry
	codeTooMany    = "53300" // too many connections
)

// sqlState returns the SQLSTATE of a server error, or "" for any other error.
func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// isClassified reports whether err already wraps one of the store's sentinel errors.
func isClassified(err error) bool {
	return slices.ContainsFunc([]error{
		storeapi.ErrFenced, storeapi.ErrInDoubt, storeapi.ErrUnavailable, storeapi.ErrNotFound, storeapi.ErrCorrupt,
		storeapi.ErrNotPlaced, storeapi.ErrHeld, storeapi.ErrKeysChanged, storeapi.ErrCompacted, ErrInvalid,
	}, func(target error) bool { return errors.Is(err, target) })
}

// isRolledBack reports whether the server responded with an ERROR, which rolls back. FATAL and PANIC end the
// session, and can occur after the commit but before its response.
func isRolledBack(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.SeverityUnlocalized != "FATAL" && e.SeverityUnlocalized != "PANIC"
}

// readError maps a failed read to a store error. If the caller's context has ended, it returns the context's
// error.
func readError(ctx context.Context, err error) error {
	switch {
	case err == nil, isClassified(err):
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return serverError(err)
}

// schemaError is readError for a change of the schema. A statement that the server finds wrong is no outage, and
// retrying it does not help.
func schemaError(ctx context.Context, err error) error {
	// The classes are: syntax error or access rule violation, invalid schema name, and feature not supported.
	for _, class := range []string{"42", "3F", "0A"} {
		if strings.HasPrefix(sqlState(err), class) {
			return err
		}
	}
	return readError(ctx, err)
}

// writeError maps a failed write to a store error. The write is in doubt unless the server rejected it or it
// was never sent.
func writeError(err error) error {
	switch {
	case err == nil, isClassified(err):
		return err
	case isRolledBack(err), pgconn.SafeToRetry(err):
		return serverError(err)
	}
	return fmt.Errorf("%w: %w", storeapi.ErrInDoubt, err)
}

// customErrors maps the SQLSTATEs of granary_refuse to errors.
var customErrors = map[string]error{
	codeBlob:      fmt.Errorf("%w: blob to claim", storeapi.ErrNotFound),
	codeKey:       fmt.Errorf("%w: an idempotency key is already applied", storeapi.ErrFenced),
	codeFence:     storeapi.ErrFenced,
	codeFinal:     protocol.ErrFinal,
	codeConflict:  protocol.ErrConflict,
	codeNoLease:   protocol.ErrNoLease,
	codeLeaseHeld: protocol.ErrLeaseHeld,
	codeNotPlaced: storeapi.ErrNotPlaced,
}

// Rejected reports whether the server rejected the user, the password or the database name, or denied a
// privilege. Retrying does not help.
func Rejected(err error) bool {
	code := sqlState(err)
	return strings.HasPrefix(code, "28") || code == "3D000" || code == codeNoPrivilege
}

func serverError(err error) error {
	code := sqlState(err)
	if why := customErrors[code]; why != nil {
		return why
	}
	switch {
	case strings.HasPrefix(code, "22"), code == codeTooLong:
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	case code == "XX001", code == "XX002": // a page or an index is damaged
		return fmt.Errorf("%w: %w", storeapi.ErrCorrupt, err)
	}
	return fmt.Errorf("%w: %w", storeapi.ErrUnavailable, err)
}

func fenced(f storeapi.Fence) error {
	return fmt.Errorf("%w: %s epoch %d", storeapi.ErrFenced, f.Identity, f.Epoch)
}

// maxKey bounds the bytes of each identifier in a key. The whole key must fit into a PostgreSQL index entry of
// 2,704 bytes.
const maxKey = 512

// isText reports whether PostgreSQL can store s as text.
func isText(s string) bool { return utf8.ValidString(s) && strings.IndexByte(s, 0) < 0 }

// asText replaces the bytes that PostgreSQL's text cannot hold. It is lossy, so it is only for display values.
func asText(s string) string {
	return strings.ToValidUTF8(strings.ReplaceAll(s, "\x00", "\uFFFD"), "\uFFFD")
}

// checkText takes name and value pairs, and rejects values that PostgreSQL's text cannot hold.
func checkText(pairs ...string) error {
	for i := 0; i+1 < len(pairs); i += 2 {
		if !isText(pairs[i+1]) {
			return fmt.Errorf("%w: %s is not valid text", ErrInvalid, pairs[i])
		}
	}
	return nil
}

// checkKeys takes name and value pairs, and rejects identifiers that are empty, too long or not valid text.
func checkKeys(pairs ...string) error {
	for i := 0; i+1 < len(pairs); i += 2 {
		switch name, v := pairs[i], pairs[i+1]; {
		case v == "":
			return fmt.Errorf("%w: %s is empty", ErrInvalid, name)
		case len(v) > maxKey:
			return fmt.Errorf("%w: %s is longer than %d bytes", ErrInvalid, name, maxKey)
		}
	}
	return checkText(pairs...)
}

func checkIdentity(id storeapi.Identity) error {
	return checkKeys("tenant", id.Tenant, "kind", id.Kind, "id", id.ID)
}

// checkFence rejects a fence that Acquire cannot have returned.
func checkFence(f storeapi.Fence) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	return checkText("activation", f.Activation)
}

func checkScope(s storeapi.Scope) error {
	return checkKeys("tenant", s.Tenant, "uid", s.UID)
}

// checkWriter validates a fence and a scope, which must belong to the same tenant.
func checkWriter(f storeapi.Fence, sc storeapi.Scope) error {
	if err := errors.Join(checkFence(f), checkScope(sc)); err != nil {
		return err
	}
	if f.Identity.Tenant != sc.Tenant {
		return fmt.Errorf("%w: the fence and the scope belong to different tenants", ErrInvalid)
	}
	return nil
}
