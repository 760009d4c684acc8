package restore

import (
	"context"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
)

// A receipt names a user by the hash of an id. If several people have had that id, their erasure also has a receipt for
// the [tenant.Person.Name], with the same time.

// holders looks up who has had an id, in the cluster's present state. It is safe for concurrent use.
type holders struct {
	people *tenant.People // nil if no user was erased, or the tenant is gone
	byID   sync.Map       // of []tenant.Person
}

func (h *holders) of(id string) []tenant.Person {
	if h == nil || h.people == nil {
		return nil
	}

	found, isKnown := h.byID.Load(id)
	if !isKnown {
		found, _ = h.byID.LoadOrStore(id, h.people.Find(id))
	}
	return found.([]tenant.Person) //nolint:forcetypeassert // only this function stores values
}

// readHolders prepares [job.isUserErased] for the receipts that have been noted so far.
func (j *job) readHolders(ctx context.Context) error {
	for target := range j.erased {
		if !strings.HasPrefix(target, userPrefix) {
			continue
		}

		present, err := j.readTenant(ctx, j.To)
		if err == nil {
			j.holders = &holders{people: present.People()}
		} else if !apierror.Is(err, apierror.ReasonTenantNotFound) {
			return err
		}
		break
	}
	return nil
}

// isUserErased is staysErased for what an author wrote at a time.
func (j *job) isUserErased(author string, at time.Time) bool {
	for _, id := range kb.UserIDsOf(author) {
		wasAnotherHolder := false
		for _, p := range j.holders.of(id) {
			erased, isErased := j.erased[kb.UserTarget(p.Name)]
			switch {
			case !isErased:
			case p.Wrote(author, at):
				return j.staysErased(kb.UserTarget(p.Name), at)
			case erased.Equal(j.erased[kb.UserTarget(id)]):
				wasAnotherHolder = true
			}
		}

		if !wasAnotherHolder && j.staysErased(kb.UserTarget(id), at) {
			return true
		}
	}
	return false
}
