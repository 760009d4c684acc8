package tenant

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// SCIM is the part of a tenant that has the users and groups which its identity provider maintains. They act only
// through members and the group directory, so nothing else has to know about SCIM.
type SCIM struct {
	owner *Tenant

	users, groups []SCIMResource    // by id
	userOf        map[string]string // the id of each member's user, by the member's id
	policy        SCIMPolicy
}

// SCIM returns the tenant's provisioned users and groups.
func (t *Tenant) SCIM() *SCIM { return &t.scim }

// SCIMResource is a user or a group as the provider has described it.
type SCIMResource struct {
	ID         string    `json:"id"` // random
	IsGroup    bool      `json:"is_group,omitempty"`
	Name       string    `json:"name"` // userName, or a group's displayName
	ExternalID string    `json:"external_id,omitempty"`
	Attributes string    `json:"attributes"` // JSON, which the provider expects back as it was sent
	Created    time.Time `json:"created"`
	Updated    time.Time `json:"updated"`
	Version    int64     `json:"version"`

	MemberID string `json:"member_id,omitempty"` // of a user
	Email    string `json:"email,omitempty"`
	Inactive bool   `json:"inactive,omitempty"`

	Aliases []string `json:"aliases,omitempty"` // of a group: every name and external id that it has had, sorted
}

// Etag identifies the resource's version.
func (r SCIMResource) Etag() string { return strconv.FormatInt(r.Version, 10) }

// Events of a tenant's provisioned users and groups.
type (
	// SCIMResourceSet creates or replaces a user or a group.
	SCIMResourceSet struct {
		Resource SCIMResource `json:"resource"`
	}
	// SCIMResourceDeleted deletes one.
	SCIMResourceDeleted struct {
		ID string `json:"id"`
	}
)

// Type implements Event.
func (*SCIMResourceSet) Type() string { return "tenant.scim_resource_set" }

// Type implements Event.
func (*SCIMResourceDeleted) Type() string { return "tenant.scim_resource_deleted" }

func scimID(r SCIMResource) string { return r.ID }

func (s *SCIM) all(isGroup bool) []SCIMResource {
	if isGroup {
		return s.groups
	}
	return s.users
}

// Find looks up a user or a group.
func (s *SCIM) Find(isGroup bool, id string) (SCIMResource, bool) {
	at, found := searchByID(s.all(isGroup), id, scimID)
	if !found {
		return SCIMResource{}, false
	}
	return s.all(isGroup)[at], true
}

// List returns the resources that have each of like's id, name and external id that is set, and contain the text of its
// attributes. The caller must not change the result.
func (s *SCIM) List(like SCIMResource) (found []SCIMResource) {
	if like.ID+like.Name+like.ExternalID+like.Attributes == "" {
		return s.all(like.IsGroup)
	}

	text := strings.ToLower(like.Attributes)
	for _, r := range s.all(like.IsGroup) {
		hasIDs := cmp.Or(like.ID, r.ID) == r.ID && cmp.Or(like.ExternalID, r.ExternalID) == r.ExternalID
		hasName := like.Name == "" || strings.EqualFold(like.Name, r.Name)
		if hasIDs && hasName && (text == "" || strings.Contains(strings.ToLower(r.Attributes), text)) {
			found = append(found, r)
		}
	}
	return found
}

// SCIMChange is a request to create or replace a resource.
type SCIMChange struct {
	Resource    SCIMResource // without an id, it is created
	Etag        string       // optional
	Add, Remove []string     // of a group: the ids of members
	NewID       string       // random; for a new resource or member
}

// Put decides to create or replace a resource, and what follows for members and groups. It returns no events if nothing
// changes, since providers repeat themselves.
func (s *SCIM) Put(by Admin, c SCIMChange, now time.Time) (events []kb.Event, err error) {
	r := c.Resource
	before, exists := s.Find(r.IsGroup, r.ID)
	if !exists && r.ID != "" {
		return nil, scimNotFoundError()
	}
	if err := cmp.Or(by.check(), kb.CheckEtag(c.Etag, before.Etag()), s.checkName(r)); err != nil {
		return nil, err
	}

	r.ID = cmp.Or(r.ID, c.NewID)
	r.Created, r.Updated, r.Version = cmp.Or(before.Created, now), before.Updated, before.Version
	if r.IsGroup {
		r.Aliases = union(before.Aliases, r.names())
		events, err = s.putGroup(r, c.Add, c.Remove)
	} else {
		r.Email = NormalizeEmail(r.Email)
		r.MemberID, events, err = s.putUser(by, before, r, c.NewID, now)
	}
	if err != nil {
		return nil, err
	}
	if reflect.DeepEqual(before, r) {
		return events, nil
	}

	r.Updated = now
	r.Version++
	return append(events, &SCIMResourceSet{Resource: r}), nil
}

func (s *SCIM) checkName(r SCIMResource) error {
	for _, other := range s.List(SCIMResource{IsGroup: r.IsGroup, Name: r.Name}) {
		if other.ID != r.ID {
			return apierror.Errorf(
				apierror.CodeAlreadyExists,
				apierror.ReasonSCIMNameTaken,
				"The name %q is taken.",
				r.Name,
			)
		}
	}
	return nil
}

// Delete decides to delete a resource. A user's member is only deactivated: a mistake at the provider must not erase
// conversations, and an admin has yet to see their API keys.
func (s *SCIM) Delete(isGroup bool, id string, now time.Time) ([]kb.Event, error) {
	r, found := s.Find(isGroup, id)
	if !found {
		return nil, scimNotFoundError()
	}

	deleted := &SCIMResourceDeleted{ID: id}
	if isGroup {
		return append(s.deleteGroup(r), deleted), nil
	}

	m, _ := s.owner.members.FindID(r.MemberID)
	return append(append(m.offboard(now), s.leaveGroups(m)...), deleted), nil
}

func scimNotFoundError() error {
	return apierror.Errorf(
		apierror.CodeNotFound,
		apierror.ReasonSCIMNotFound,
		"No provisioned user or group has this id.",
	)
}

// apply applies an event of SCIM. It returns false for any other event.
func (s *SCIM) apply(event kb.Event) bool {
	switch e := event.(type) {
	case *SCIMResourceSet:
		s.store(e.Resource)
	case *SCIMResourceDeleted:
		s.drop(e.ID)
	case *SCIMPolicySet:
		s.policy = e.Policy
	default:
		return false
	}
	return true
}

func (s *SCIM) store(r SCIMResource) {
	if r.IsGroup {
		s.groups = put(s.groups, r, scimID)
		return
	}

	if s.userOf == nil {
		s.userOf = make(map[string]string)
	}
	before, exists := s.Find(false, r.ID)
	if exists && before.MemberID != r.MemberID {
		s.detach(before)
	}
	s.userOf[r.MemberID] = r.ID
	s.users = put(s.users, r, scimID)
}

// detach takes a user from its member.
func (s *SCIM) detach(user SCIMResource) {
	if m, isMember := s.owner.members.FindID(user.MemberID); isMember {
		s.owner.members.change(m.Email, func(m *Member) { m.FormerSCIMUser = user.key() })
	}
	delete(s.userOf, user.MemberID)
}

func (s *SCIM) drop(id string) {
	user, _ := s.Find(false, id)
	s.detach(user)
	s.users = remove(s.users, id, scimID)
	s.groups = remove(s.groups, id, scimID)
}

// restoreEvents returns the events that give an empty tenant these resources, without the users of removed members.
func (s *SCIM) restoreEvents() (events []kb.Event) {
	for _, r := range slices.Concat(s.users, s.groups) {
		if _, isMember := s.owner.members.FindID(r.MemberID); isMember || r.IsGroup {
			events = append(events, &SCIMResourceSet{Resource: r})
		}
	}
	return events
}

// keepPresent gives a backup the present users and groups, since the provider sends only what changes from now on. The
// members whom it has added or somebody has deactivated since come along, or a sign-in would add them as new ones.
func (s *SCIM) keepPresent(present *SCIM, withhold func(name string) bool) {
	if present.policy.Required {
		s.policy = present.policy
	}

	isSame := func(a, b SCIMResource) bool { return a.ID == b.ID && a.Version == b.Version }
	hasChanged := !slices.EqualFunc(s.users, present.users, isSame) ||
		!slices.EqualFunc(s.groups, present.groups, isSame)
	if hasChanged && withhold(SCIMName) {
		s.users, s.groups, s.userOf = present.users, present.groups, present.userOf
	}

	members := &s.owner.members
	for _, m := range present.owner.members.list {
		_, isKnown := members.FindID(m.ID)
		_, isTaken := members.Find(m.Email)
		if isKnown || isTaken || members.hasSubject(m.Subject()) || !m.Deactivated && !s.IsProvisioned(m) {
			continue
		}

		members.put(m)
		for _, b := range present.owner.Bindings(m.Email) {
			if s.owner.checkGrant(b.Grant) == nil {
				s.owner.applyAccess(&RoleBound{Binding: b})
			}
		}
	}
}
