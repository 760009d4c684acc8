package actors

import (
	"granary.dev/granary/internal/domain/journal"
)

// singleNode is the [grain.Ownership] of a node that does not share its store.
type singleNode struct{ claim journal.Claim }

func (l singleNode) Claim(journal.Identity) (journal.Claim, bool) { return l.claim, true }

func (singleNode) Lease() (uint64, bool) { return 0, true }

func (singleNode) IsSingleNode() bool { return true }

func (singleNode) RefreshView() {}
