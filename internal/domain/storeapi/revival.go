package storeapi

import (
	"context"
	"fmt"
)

// Revival says that a full restore has brought back items that were erased or revoked after its backup. It stays until
// the operator replays or keeps them. It is stored unencrypted, and therefore names none. The zero value means none.
type Revival struct {
	Ledger  string // the location of the newer ledger or backup
	Written int64  // the time of that file, in microseconds since 1970
	Summary string // such as "2 documents, 1 API key"; empty if the file could not be compared
}

// IsPending reports whether the operator has to decide.
func (r Revival) IsPending() bool { return r.Ledger != "" }

// Problem describes the revival to an operator.
func (r Revival) Problem() string {
	if r.Summary == "" {
		return "the restore may have undone erasures and revocations, because it could not be compared with " + r.Ledger
	}
	return "the restore has brought back what was erased or revoked after the backup: " + r.Summary
}

// Fix names the operator's two choices.
func (r Revival) Fix() string {
	return fmt.Sprintf(`List the items with "granary backup replay %s", and add --yes to erase and revoke them again. `+
		`To keep them, run "granary cluster resume --keep-restored".`, r.Ledger)
}

// RevivalStore holds the [Revival] that a restore has written.
type RevivalStore interface {
	Revival(ctx context.Context) (Revival, error)
	// ClearRevival records that the operator has decided.
	ClearRevival(ctx context.Context) error
}
