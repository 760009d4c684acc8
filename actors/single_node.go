package actors

import (
	"granary.dev/granary/internal/domain/storeapi"
)

// singleNode is the [grain.Ownership] of a node that does not share its store.
type singleNode struct{ claim storeapi.Claim }

func (l singleNode) Claim(storeapi.Identity) (storeapi.Claim, bool) { return l.claim, true }

func (singleNode) Lease() (uint64, bool) { return 0, true }

func (singleNode) IsSingleNode() bool { return true }

func (singleNode) RefreshView() {}
