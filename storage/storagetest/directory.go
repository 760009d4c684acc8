package storagetest

import (
	"slices"
	"testing"

	"granary.dev/granary/internal/domain/storeapi"
)

func directoryTests() []testCase {
	return []testCase{{"B1_OwnersAreListedByTenantKindAndIDFilteredAndPaged", ownersListed}}
}

func ownersListed(t *testing.T, s *suite) {
	list := []storeapi.Identity{
		{Kind: "kb", Tenant: "acme", ID: "a"}, {Kind: "kb", Tenant: "acme", ID: "b"}, {
			Kind:   "tenant",
			Tenant: "acme",
			ID:     "acme",
		},
		{Kind: "kb", Tenant: "acme-2", ID: "a"}, {Kind: "kb", Tenant: "other", ID: "a"}, {
			Kind:   "tenant",
			Tenant: "other",
			ID:     "other",
		},
	}
	for _, id := range list {
		f, _ := s.acquire(t, id)
		s.append(t, f, 0, 2)
	}
	for what, c := range map[string]struct {
		q    storeapi.OwnerQuery
		want []storeapi.Identity
	}{
		"all":             {storeapi.OwnerQuery{}, list},
		"a kind":          {storeapi.OwnerQuery{Kind: "tenant"}, []storeapi.Identity{list[2], list[5]}},
		"a tenant":        {storeapi.OwnerQuery{Tenant: "acme"}, list[:3]},
		"both":            {storeapi.OwnerQuery{Tenant: "acme", Kind: "kb"}, list[:2]},
		"an unknown one":  {storeapi.OwnerQuery{Tenant: "acm"}, nil},
		"behind one":      {storeapi.OwnerQuery{After: list[3]}, list[4:]},
		"a tenant's rest": {storeapi.OwnerQuery{Tenant: "acme", After: list[0]}, list[1:3]},
	} {
		var got []storeapi.Identity
		all := allPages(
			t,
			storeapi.Owner{Fence: storeapi.Fence{Identity: c.q.After}},
			func(last storeapi.Owner) ([]storeapi.Owner, error) {
				q := c.q
				q.After, q.Limit = last.Identity, 2
				return s.Directory.Owners(s.ctx, q)
			},
		)
		for _, o := range all {
			got = append(got, o.Identity)
			one, err := s.Journal.Owner(s.ctx, o.Identity)
			must(t, err)
			if !one.Since.Equal(o.Since) || one.Fence != o.Fence || one.Head != o.Head ||
				string(one.Hash) != string(o.Hash) {
				t.Fatalf("listed as %+v, but it is %+v", o, one)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", what, got, c.want)
		}
	}
}
