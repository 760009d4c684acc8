package restore

import (
	"cmp"
	"context"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// checkDeniedGroups refuses a knowledge base whose rules deny groups of the source tenant's directory that the target
// tenant lacks, because their members could then read the documents.
func (j *job) checkDeniedGroups(ctx context.Context, source *kb.KB) error {
	// In another tenant, the groups and denials that the source has gained since the backup may be missing too.
	stores, states := []Store{j.From}, []*kb.KB{source}
	id := storeapi.Identity{Kind: grain.KindTenant, Tenant: j.SourceTenant, ID: j.SourceTenant}
	continues, err := j.continues(ctx, id)
	if err != nil {
		return err
	}
	if continues && j.tenant() != j.SourceTenant {
		present, err := j.readKnowledgeBase(ctx, j.To, source.ID())
		if err != nil {
			return err
		}
		if stores = append(stores, j.To); present != nil {
			states = append(states, present)
		}
	}

	groups, err := j.directoryGroups(ctx, stores)
	if err != nil {
		return err
	}

	var missing []string
	denied := deniedPrincipals(source, states)
	for _, id := range groups {
		if !denied[kb.GroupPrefix+id] {
			continue
		}
		_, err := j.askTenant(ctx, "", &nodev1.TenantCall{Operation: &nodev1.TenantCall_ListGroupMembers{
			ListGroupMembers: &granaryv1.ListGroupMembersRequest{Group: id, PageSize: 1}}})
		if apierror.Is(err, apierror.ReasonGroupNotFound) {
			missing = append(missing, kb.GroupPrefix+id)
		} else if err != nil {
			return err
		}
	}
	if len(missing) > 0 {
		return tenant.MissingDenyGroupsError(missing)
	}
	return nil
}

// directoryGroups returns the groups that the source tenant has in any of the stores.
func (j *job) directoryGroups(ctx context.Context, stores []Store) (all []string, err error) {
	for _, store := range stores {
		t, err := j.readTenant(ctx, store)
		if err != nil && !apierror.Is(err, apierror.ReasonTenantNotFound) {
			return nil, err
		}
		ids, _ := t.GroupIDs("", tenant.MaxGroups)
		all = append(all, ids...)
	}

	slices.Sort(all)
	return slices.Compact(all), nil
}

// deniedPrincipals returns whom the folders and documents of source deny in any of the states.
func deniedPrincipals(source *kb.KB, states []*kb.KB) map[string]bool {
	denied := make(map[string]bool)
	for _, state := range states {
		for _, f := range state.Access.Policy().FolderRules() {
			for _, p := range cmp.Or(state.Access.Policy().Resolve(f.Access), f.Access).Deny {
				denied[p] = true
			}
		}

		for d := range state.Documents.All {
			rule := state.Access.Policy().Resolve(d.Access())
			if rule == nil || source.Document(d.ID) == nil {
				continue
			}
			for _, p := range rule.Deny {
				denied[p] = true
			}
		}
	}
	return denied
}
