package transfer

import (
	"context"
	"strings"
	"time"

	"granary.dev/granary/gateway/personaldata"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/principal"
	"granary.dev/granary/internal/domain/tenant"
)

// An archive has no members, and in another tenant a subject goes to whoever first gets that address. So the author of
// feedback or of a file is rewritten if their address has changed, or changed hands.

// byAddress starts an author who is named by the address that they had when the archive was made.
const byAddress = "address:"

// exportAuthor returns how an archive names whoever wrote something at a time.
func (h holders) exportAuthor(ctx context.Context, b *service.Backend, author string, at time.Time) (string, error) {
	id := strings.TrimPrefix(author, principal.UserPrefix)
	people, err := h.findPeople(ctx, b, id)

	for _, p := range people {
		switch {
		case !p.Wrote(author, at), p.Address == "":
		case p.IsMember() && (p.SharesIDs() || !principal.SameUser(id, p.Address)):
			return byAddress + p.Address, nil
		case !p.IsMember() && hasSuccessor(p, id):
			return p.Name, nil // which nobody else can get
		}
	}
	return author, err
}

func hasSuccessor(p tenant.Person, id string) bool {
	for _, c := range p.Claims {
		if principal.SameUser(c.ID, id) && !c.Until.IsZero() {
			return true
		}
	}
	return false
}

// importAuthor returns the subject that an archive's author has in this tenant.
func (h holders) importAuthor(ctx context.Context, b *service.Backend, author string) (string, error) {
	address, isRewritten := strings.CutPrefix(author, byAddress)
	if !isRewritten {
		return author, nil
	}

	people, err := h.findPeople(ctx, b, address)
	for _, p := range people {
		if p.Wrote(principal.UserPrefix+address, h.archived) {
			return p.Claims[0].ID, nil
		}
	}
	return address, err
}

// findPeople asks the tenant once for each id, and only if some address has a history.
func (h holders) findPeople(ctx context.Context, b *service.Backend, id string) ([]tenant.Person, error) {
	if len(h.periods) == 0 || !strings.Contains(id, "@") {
		return nil, nil
	}
	if known, ok := h.people.Load(id); ok {
		return known.([]tenant.Person), nil //nolint:forcetypeassert // only this function stores values
	}

	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	people, _, err := personaldata.FindPeople(ctx, b, id)
	if err == nil {
		h.people.Store(id, people)
	}
	return people, err
}
