package tenancy

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/gateway/personaldata"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/principal"
	"granary.dev/granary/internal/domain/tenant"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// findPerson returns whom a request means by an id, an address or a name.
func (s erasures) findPerson(ctx context.Context, user string) (tenant.Person, error) {
	found, subjects, err := personaldata.FindPeople(ctx, s.Backend, user)
	if err != nil {
		return tenant.Person{}, err
	}

	switch len(found) {
	case 0:
		return s.personWithoutHistory(ctx, user, subjects)
	case 1:
		return withSpelling(found[0], user), nil
	}
	return tenant.Person{}, ambiguousUserError(user, found)
}

// personWithoutHistory returns the user of an application, or any user of a tenant on a node of an earlier release.
func (s erasures) personWithoutHistory(ctx context.Context, user string, subjects []string) (tenant.Person, error) {
	if len(subjects) == 0 { // a node of release 0.6.0 knows no others
		subjects = []string{user}
	}
	p := tenant.PersonOf(subjects...)
	p.Name = user

	m, err := s.findMember(ctx, user)
	p.Address = m.GetEmail()
	return p, err
}

// withSpelling adds the letter case in which an address was given, under which releases up to 0.5.0 stored its data.
func withSpelling(p tenant.Person, user string) tenant.Person {
	if folded := principal.Fold(user); folded != user && slices.Contains(p.Subjects(), folded) {
		for _, c := range p.Claims {
			if c.ID == folded && !c.ViaApplication {
				c.ID = user
				p.Claims = append(p.Claims, c)
			}
		}
	}
	return p
}

func identityProto(p tenant.Person) *v1.EndUserIdentity {
	return &v1.EndUserIdentity{
		Name:        p.Name,
		Description: describePerson(p),
		Email:       p.Address,
		RemoveTime:  rpc.Timestamp(p.Removed),
		Ids:         p.IDs(),
	}
}

func describePerson(p tenant.Person) string {
	switch {
	case p.IsMember():
		return "the member " + p.Address
	case p.Address != "":
		return fmt.Sprintf("the former member %s, removed at %s", p.Address, p.Removed.UTC().Format(time.RFC3339))
	}
	return fmt.Sprintf("the user %s, who is no member", p.Name)
}

func ambiguousUserError(user string, candidates []tenant.Person) error {
	names, choices := make([]string, len(candidates)), make([]string, len(candidates))
	for i, p := range candidates {
		names[i], choices[i] = p.Name, p.Name+" for "+describePerson(p)
		if p.Address == "" {
			choices[i] = p.Name + " for an application's user who has had the address since"
		}
	}

	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonUserAmbiguous,
		"%s can mean several people. Instead of it, pass %s.", user, strings.Join(choices, "; or "),
	).With("candidates", strings.Join(names, " "))
}

func warnOfSharedSubject(p tenant.Person) []string {
	if !p.SharesSubject() {
		return nil
	}

	const text = "An earlier release gave the subject %s to several members. Their feedback and uploads are told " +
		"apart only by their times, and all conversations count as those of the latest member."
	return []string{fmt.Sprintf(text, p.Claims[0].ID)}
}
