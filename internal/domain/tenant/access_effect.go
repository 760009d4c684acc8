package tenant

import (
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// Bounds of the search for readers who are in several groups, which runs on the tenant's mailbox.
const (
	maxCombinations       = 200
	maxVisitedMemberships = 100_000
)

// Audience is a [kb.Audience] with what else the tenant knows of it.
type Audience struct {
	kb.Audience
	IsKnown bool // of a group: the directory, a member's account or a role binding has it
}

// Audiences returns the readers that tell the effect of rules with these principals on a knowledge base: one audience
// for each principal, and then one for each combination of the groups that somebody is in.
func Audiences(t *Tenant, workspace, base string, principals []string, now time.Time) (_ []Audience, isComplete bool) {
	describe := func(principals ...string) Audience {
		reader, grants := t.readerOf(principals, now)
		seesAll := SeesAllDocuments(grants, workspace, base)
		return Audience{Audience: kb.Audience{Principals: principals, Reader: &reader, SeesAll: seesAll}}
	}

	groups := slices.DeleteFunc(slices.Sorted(slices.Values(principals)), func(p string) bool {
		return !strings.HasPrefix(p, kb.GroupPrefix)
	})
	census := newCensus(t, groups, now)

	var all []Audience
	for _, p := range principals {
		a := describe(p)
		if id, isGroup := strings.CutPrefix(p, kb.GroupPrefix); isGroup {
			_, isListed := t.groups.members[id]
			a.HasMembers = t.CountMembers(id) > 0 || census.confirmed[p]
			a.FromAccounts = census.stated[p]
			a.IsKnown = isListed || a.FromAccounts || len(t.Bindings(p)) > 0 || len(t.groups.groupsOf[p]) > 0
		} else if m, isMember := t.SSO().MemberNamedBy(principal.Unqualified(p)); isMember {
			_, a.FromAccounts = t.SSO().Confirmed(m, now)
		}
		all = append(all, a)
	}

	combinations, isComplete := census.combinations(all)
	for _, groups := range combinations {
		all = append(all, describe(groups...))
	}
	return all, isComplete
}

// readerOf returns the reader that the entries of a rule stand for, and their roles.
func (t *Tenant) readerOf(entries []string, now time.Time) (kb.Reader, []Grant) {
	plain := principal.Unqualified(entries[0])
	reader, grants := t.SSO().Expand(append([]string{plain}, entries[1:]...), nil, now)
	if !slices.Contains(reader.Principals, entries[0]) { // an earlier holder of the address, or a deactivated member
		return kb.NewReader(entries), nil
	}

	if id, isKey := strings.CutPrefix(plain, kb.KeyPrefix); isKey {
		key, _ := t.Key(id)
		grants = key.Grants
	} else if m, isMember := t.SSO().MemberNamedBy(plain); isMember {
		grants = append(grants, t.SSO().GrantsOf(m, now)...)
	} else if id, isUser := strings.CutPrefix(plain, kb.UserPrefix); isUser {
		grants = append(grants, t.GrantsOf(id)...)
	}
	return reader, grants
}

// census has the users and keys that are in some groups, by the directory or by their accounts at identity providers.
type census struct {
	groups     []string            // sorted
	groupsOf   map[string][]string // by user or key; nil if there are too few groups to combine
	stated     map[string]bool     // the groups that accounts have
	confirmed  map[string]bool     // those of accounts for which the provider still vouches
	isComplete bool
}

func newCensus(t *Tenant, groups []string, now time.Time) *census {
	c := &census{groups: groups, stated: make(map[string]bool), confirmed: make(map[string]bool), isComplete: true}
	if len(groups) > 1 {
		c.groupsOf = make(map[string][]string)
		c.addDirectory(&t.groups)
	}
	if len(groups) > 0 && t.members.providerMemberships > 0 {
		c.addAccounts(t, now)
	}
	return c
}

func (c *census) addDirectory(d *directory) {
	visited := 0
	for _, group := range c.groups {
		seen := map[string]bool{group: true}
		for queue := []string{group}; len(queue) > 0; queue = queue[1:] {
			members := d.members[strings.TrimPrefix(queue[0], kb.GroupPrefix)]
			if visited += len(members); visited > maxVisitedMemberships {
				c.isComplete = false
				return
			}

			for _, m := range members {
				if !strings.HasPrefix(m, kb.GroupPrefix) {
					c.groupsOf[m] = append(c.groupsOf[m], group)
				} else if !seen[m] {
					seen[m], queue = true, append(queue, m)
				}
			}
		}
	}
}

func (c *census) addAccounts(t *Tenant, now time.Time) {
	around := make(map[string][]string) // by the id of an account's group: those of the census that contain it
	for _, m := range t.members.list {
		for _, account := range m.Identities {
			for _, id := range account.Groups {
				c.stated[kb.GroupPrefix+id] = true
			}
		}

		account, isConfirmed := t.SSO().Confirmed(m, now)
		if !isConfirmed || m.Deactivated {
			continue
		}

		user := kb.UserPrefix + m.Email
		for _, id := range account.Groups {
			if _, isKnown := around[id]; !isKnown {
				reader, _ := t.Expand([]string{kb.GroupPrefix + id})
				around[id], c.confirmed[kb.GroupPrefix+id] = c.among(reader.Principals), true
			}
			if c.groupsOf != nil {
				c.groupsOf[user] = append(c.groupsOf[user], around[id]...)
			}
		}
	}
}

// among returns those of some sorted principals that are groups of the census.
func (c *census) among(principals []string) []string {
	return without(principals, without(principals, c.groups))
}

// combinations returns the sets of groups that somebody is in, unless one of the named audiences stands for them.
func (c *census) combinations(named []Audience) (sets [][]string, isComplete bool) {
	const separator = "\x00"

	covered := make(map[string]bool)
	for _, a := range named {
		delete(c.groupsOf, a.Principals[0])
		if strings.HasPrefix(a.Principals[0], kb.GroupPrefix) {
			covered[strings.Join(c.among(a.Reader.Principals), separator)] = true
		}
	}

	found := make(map[string][]string)
	for _, groups := range c.groupsOf {
		slices.Sort(groups)
		if groups = slices.Compact(groups); len(groups) < 2 {
			continue
		}
		if key := strings.Join(groups, separator); !covered[key] {
			found[key] = groups
		}
	}

	keys := slices.Sorted(maps.Keys(found))
	for _, key := range keys[:min(len(keys), maxCombinations)] {
		sets = append(sets, found[key])
	}
	return sets, c.isComplete && len(keys) <= maxCombinations
}

// PublicKeysOf returns the public keys of a knowledge base that have not expired.
func PublicKeysOf(t *Tenant, base string, now time.Time) (keys []APIKey) {
	for _, k := range t.keys {
		if k.Public != nil && k.Public.KnowledgeBase == base && (k.Expires.IsZero() || now.Before(k.Expires)) {
			keys = append(keys, k)
		}
	}
	return keys
}
