package tenant

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// Limits per tenant. All of these are held in the grain's memory.
const (
	maxKeys       = 1000
	maxBindings   = 10_000
	maxWorkspaces = 1000
)

// APIKey is the stored form of an API key. The secret itself is never stored.
type APIKey struct {
	ID          string    `json:"id"`
	DisplayName string    `json:"display_name,omitempty"`
	MAC         []byte    `json:"mac"`
	Grants      []Grant   `json:"grants"`
	Created     time.Time `json:"created"`
	CreatedBy   string    `json:"created_by"`
	Expires     time.Time `json:"expires,omitzero"` // zero: never

	// CreatorEmail is the address of a creator who was no member, and may become one.
	CreatorEmail string `json:"creator_email,omitempty"`

	CallsPerMinute     int32 `json:"calls_per_minute,omitempty"`     // 0: only the tenant's limit applies
	CreateScopedTokens bool  `json:"create_scoped_tokens,omitempty"` // allowed without the admin role
	ActForMembers      bool  `json:"act_for_members,omitempty"`      // see [DelegatedGrants]
	RequireMember      bool  `json:"require_member,omitempty"`       // it never acts for itself

	Public *PublicKey `json:"public,omitempty"` // set for a public key, which has no MAC
}

// Binding gives a subject a role, in addition to what its token says.
type Binding struct {
	Subject string `json:"subject"`
	Grant   Grant  `json:"grant"`
	// Group means that Subject names a group, and that the role goes to its members. Bindings of earlier
	// releases name the subject of a token, whatever its prefix.
	Group bool `json:"group,omitempty"`
}

// Workspace is a named group of knowledge bases.
type Workspace struct {
	ID          string    `json:"id"`
	DisplayName string    `json:"display_name,omitempty"`
	Created     time.Time `json:"created"`
}

func compareBindings(a, b Binding) int {
	return cmp.Or(strings.Compare(a.Subject, b.Subject), strings.Compare(a.Grant.Workspace, b.Grant.Workspace),
		strings.Compare(a.Grant.KnowledgeBase, b.Grant.KnowledgeBase))
}

// searchByID returns the index of an element, or its insertion point.
func searchByID[T any](all []T, id string, idOf func(T) string) (int, bool) {
	return slices.BinarySearchFunc(all, id, func(e T, id string) int { return strings.Compare(idOf(e), id) })
}

func keyID(k APIKey) string          { return k.ID }
func workspaceID(w Workspace) string { return w.ID }

// Key finds an API key that was not revoked.
func (t *Tenant) Key(id string) (APIKey, bool) {
	at, found := searchByID(t.keys, id, keyID)
	if !found {
		return APIKey{}, false
	}
	return t.keys[at], true
}

// Keys returns up to limit keys with id > after, by id, and whether more follow.
func (t *Tenant) Keys(after string, limit int) (page []APIKey, more bool) {
	return pageOf(t.keys, after, limit, keyID)
}

// Workspace finds a workspace.
func (t *Tenant) Workspace(id string) (Workspace, bool) {
	if at, found := searchByID(t.workspaces, id, workspaceID); found {
		return t.workspaces[at], true
	}
	return Workspace{ID: id}, id == kb.DefaultWorkspace
}

// VisibleWorkspace returns a workspace if the grants allow seeing it.
func (t *Tenant) VisibleWorkspace(grants []Grant, id string) (Workspace, error) {
	w, found := t.Workspace(id)
	if !found || !canSeeWorkspace(grants, id) {
		return Workspace{}, noWorkspace(id)
	}
	return w, nil
}

// canSeeWorkspace reports whether the grants apply to a workspace or to part of it.
func canSeeWorkspace(grants []Grant, id string) bool {
	return slices.ContainsFunc(grants, func(g Grant) bool {
		return g.Role.Covers(RoleViewer) && (g.Workspace == id || g.Workspace == "" && g.KnowledgeBase == "")
	})
}

// Workspaces returns up to limit workspaces with id > after that the grants allow seeing, ordered
// by id, and whether more follow. The default workspace exists implicitly.
func (t *Tenant) Workspaces(grants []Grant, after string, limit int) (page []Workspace, more bool) {
	all := slices.Clone(t.workspaces)
	if at, found := searchByID(all, kb.DefaultWorkspace, workspaceID); !found {
		all = slices.Insert(all, at, Workspace{ID: kb.DefaultWorkspace})
	}
	all = slices.DeleteFunc(all, func(w Workspace) bool { return !canSeeWorkspace(grants, w.ID) })
	return pageOf(all, after, limit, workspaceID)
}

func pageOf[T any](all []T, after string, limit int, idOf func(T) string) (page []T, more bool) {
	at, found := searchByID(all, after, idOf)
	if found {
		at++
	}
	rest := all[at:]
	if more = len(rest) > limit; more {
		rest = rest[:limit]
	}
	return slices.Clone(rest), more
}

// Bindings lists role bindings in order; of one subject, or of all for "".
func (t *Tenant) Bindings(subject string) []Binding {
	if subject == "" {
		return slices.Clone(t.bindings)
	}
	from, _ := slices.BinarySearchFunc(t.bindings, Binding{Subject: subject}, compareBindings)
	to := from
	for to < len(t.bindings) && t.bindings[to].Subject == subject {
		to++
	}
	return slices.Clone(t.bindings[from:to])
}

// BindingsInAnyCase is [Tenant.Bindings] for every spelling of an email address.
func (t *Tenant) BindingsInAnyCase(subject string) (found []Binding) {
	if !principal.IsAddress(subject) {
		return t.Bindings(subject)
	}
	for _, b := range t.bindings {
		if principal.SameUser(b.Subject, subject) {
			found = append(found, b)
		}
	}
	return found
}

// GrantsOf is what is bound to a subject. An address that an earlier release stored with capitals gives its role only to
// that spelling, as it did then.
func (t *Tenant) GrantsOf(subject string) []Grant {
	var grants []Grant
	for _, spelling := range principal.Spellings(subject) {
		for _, b := range t.Bindings(spelling) {
			if !b.Group {
				grants = append(grants, b.Grant)
			}
		}
	}
	return grants
}

// checkNoEscalation prevents privilege escalation: every given grant must be covered by one of the giver's.
func checkNoEscalation(giver, given []Grant) error {
	for _, g := range given {
		if !slices.ContainsFunc(giver, func(have Grant) bool {
			return have.Role.Covers(g.Role) && (have.seesAll() || !g.AllDocuments) &&
				(have.Workspace == "" || have.Workspace == g.Workspace) &&
				(have.KnowledgeBase == "" || have.KnowledgeBase == g.KnowledgeBase)
		}) {
			return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
				"You cannot grant the %s role, because it exceeds your own permissions.", g.Role).
				With("required_role", string(g.Role))
		}
	}
	return nil
}

func (t *Tenant) checkGrant(g Grant) error {
	switch {
	case !ValidRole(g.Role):
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"role: must be viewer, editor or admin, not %q", g.Role)
	case g.KnowledgeBase != "" && !kb.ValidID(g.KnowledgeBase):
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"%q is not a valid knowledge base id", g.KnowledgeBase)
	case g.Workspace != "" && !t.hasWorkspace(g.Workspace):
		return noWorkspace(g.Workspace)
	}
	return nil
}

func (t *Tenant) hasWorkspace(id string) bool {
	_, found := searchByID(t.workspaces, id, workspaceID)
	return found || id == kb.DefaultWorkspace
}

func noWorkspace(id string) *apierror.Error {
	return apierror.Errorf(apierror.CodeNotFound, apierror.ReasonWorkspaceNotFound, "workspace %q does not exist",
		id).With("workspace", id)
}

// CreateKey decides a new API key for a caller with the grants giver. Knowledge bases that it
// names need not exist yet.
func (t *Tenant) CreateKey(giver []Grant, k APIKey, now time.Time) ([]kb.Event, error) {
	switch {
	case len(t.keys) >= maxKeys:
		return nil, tooMany("API keys", maxKeys)
	case len(k.Grants) == 0:
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"an API key requires at least one role")
	case !k.Expires.IsZero() && !k.Expires.After(now):
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"expire_time must be in the future")
	case k.RequireMember && (!k.ActForMembers || k.CreateScopedTokens):
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"A key that requires a member must act for members, and cannot create scoped tokens.")
	}
	if err := t.checkKeyGrants(giver, k); err != nil {
		return nil, err
	}
	if have, taken := t.Key(k.ID); taken && !bytes.Equal(have.MAC, k.MAC) {
		return nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"the generated API key id is already in use; retry the request")
	} else if taken {
		return nil, nil
	}
	return []kb.Event{&KeyCreated{Key: k}}, nil
}

func (t *Tenant) checkKeyGrants(giver []Grant, k APIKey) error {
	if HasSCIMRole(k.Grants) {
		return checkSCIMKey(giver, k)
	}

	for _, g := range k.Grants {
		if err := t.checkGrant(g); err != nil {
			return err
		}
	}
	return checkNoEscalation(giver, k.Grants)
}

func tooMany(what string, most int) *apierror.Error {
	return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonTooMany, "a tenant can have at most %d %s",
		most, what)
}

// RevokeKey decides to revoke a key. It returns no events for an unknown key.
func (t *Tenant) RevokeKey(id string) []kb.Event {
	if _, found := t.Key(id); !found {
		return nil
	}
	return []kb.Event{&KeyRevoked{ID: id}}
}

// Bind decides a role binding, replacing the subject's role in the same scope.
func (t *Tenant) Bind(giver []Grant, b Binding) ([]kb.Event, error) {
	b.Group = strings.HasPrefix(b.Subject, kb.GroupPrefix)
	if err := t.checkGrant(b.Grant); err != nil {
		return nil, err
	}
	if err := checkNoEscalation(giver, []Grant{b.Grant}); err != nil {
		return nil, err
	}

	// Replacing a role revokes it, so the caller must hold that role too.
	replaced, err := t.revocable(giver, b)
	if err != nil {
		return nil, err
	}
	if len(replaced) == 0 && len(t.bindings) >= maxBindings {
		return nil, tooMany("role bindings", maxBindings)
	}

	// A folded address applies to all its spellings, so it takes their place.
	var events []kb.Event
	for _, old := range replaced {
		if old.Subject != b.Subject && principal.Fold(old.Subject) == b.Subject {
			events = append(events, &RoleUnbound{Binding: old})
		}
	}
	if !slices.Contains(replaced, b) {
		events = append(events, &RoleBound{Binding: b})
	}
	return events, nil
}

// Unbind decides to remove a subject's role in one scope. It returns no events if there is none.
func (t *Tenant) Unbind(giver []Grant, b Binding) (events []kb.Event, err error) {
	found, err := t.revocable(giver, b)
	for _, old := range found {
		events = append(events, &RoleUnbound{Binding: old})
	}
	return events, err
}

// revocable returns the bindings with the subject and scope of b, if the giver may revoke them.
func (t *Tenant) revocable(giver []Grant, b Binding) (found []Binding, err error) {
	for _, old := range t.BindingsInAnyCase(b.Subject) {
		if b.Subject == "" || !old.Grant.HasScopeOf(b.Grant) {
			continue
		}
		if err := checkNoEscalation(giver, []Grant{old.Grant}); err != nil {
			return nil, err
		}
		found = append(found, old)
	}
	return found, nil
}

// CreateWorkspace decides a new workspace.
func (t *Tenant) CreateWorkspace(w Workspace) ([]kb.Event, error) {
	switch {
	case !kb.ValidSlug(w.ID):
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"%q is not a valid workspace id", w.ID)
	case t.hasWorkspace(w.ID):
		return nil, apierror.Errorf(apierror.CodeAlreadyExists, apierror.ReasonWorkspaceExists,
			"workspace %q already exists", w.ID).With("workspace", w.ID)
	case len(t.workspaces) >= maxWorkspaces:
		return nil, tooMany("workspaces", maxWorkspaces)
	}
	return []kb.Event{&WorkspaceSet{Workspace: w}}, nil
}

// RenameWorkspace decides a new display name; no events when it has it.
func (t *Tenant) RenameWorkspace(id, displayName string) ([]kb.Event, error) {
	at, found := searchByID(t.workspaces, id, workspaceID)
	switch {
	case !found && id != kb.DefaultWorkspace:
		return nil, noWorkspace(id)
	case !found:
		return []kb.Event{&WorkspaceSet{Workspace: Workspace{ID: id, DisplayName: displayName}}}, nil
	case t.workspaces[at].DisplayName == displayName:
		return nil, nil
	}
	w := t.workspaces[at]
	w.DisplayName = displayName
	return []kb.Event{&WorkspaceSet{Workspace: w}}, nil
}

// DeleteWorkspace decides to delete an empty workspace. It returns no events for an unknown one.
func (t *Tenant) DeleteWorkspace(id string) ([]kb.Event, error) {
	if id == kb.DefaultWorkspace {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonWorkspaceNotEmpty,
			"the default workspace cannot be deleted")
	}
	if _, found := searchByID(t.workspaces, id, workspaceID); !found {
		return nil, nil
	}
	if slices.ContainsFunc(t.kbs, func(e KBEntry) bool { return kb.WorkspaceOr(e.Workspace) == id }) {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonWorkspaceNotEmpty,
			"workspace %q still contains knowledge bases; move or delete them first", id).With("workspace", id)
	}
	return []kb.Event{&WorkspaceRemoved{ID: id}}, nil
}

// ImportAccess decides to import an archive's workspaces and role bindings for a caller with the
// grants giver. They are merged with the existing ones, and replace those with the same id, or the
// same subject and scope.
func (t *Tenant) ImportAccess(giver []Grant, workspaces []Workspace, bindings []Binding) ([]kb.Event, error) {
	next := &Tenant{id: t.id, workspaces: slices.Clone(t.workspaces), bindings: slices.Clone(t.bindings)}
	var events []kb.Event
	take := func(decided []kb.Event, err error) error {
		for _, e := range decided {
			next.applyAccess(e)
		}
		events = append(events, decided...)
		return err
	}
	for _, w := range workspaces {
		decide := func() ([]kb.Event, error) { return next.CreateWorkspace(w) }
		if next.hasWorkspace(w.ID) {
			decide = func() ([]kb.Event, error) { return next.RenameWorkspace(w.ID, w.DisplayName) }
			if _, found := searchByID(next.workspaces, w.ID, workspaceID); !found && w.DisplayName == "" {
				continue // the unmodified default workspace
			}
		}
		if err := take(decide()); err != nil {
			return nil, err
		}
	}
	for _, b := range bindings {
		if err := take(next.Bind(giver, b)); err != nil {
			return nil, err
		}
	}
	return events, nil
}

// applyAccess applies an access control event. It returns false for any other event.
func (t *Tenant) applyAccess(e kb.Event) bool {
	switch e := e.(type) {
	case *KeyCreated:
		t.keys = put(t.keys, e.Key, keyID)
	case *KeyUpdated:
		t.keys = put(t.keys, e.Key, keyID)
	case *KeyRevoked:
		t.keys = remove(t.keys, e.ID, keyID)
	case *RoleBound:
		at, found := slices.BinarySearchFunc(t.bindings, e.Binding, compareBindings)
		if !found {
			t.bindings = slices.Insert(t.bindings, at, e.Binding)
		}
		t.bindings[at] = e.Binding
	case *RoleUnbound:
		if at, found := slices.BinarySearchFunc(t.bindings, e.Binding, compareBindings); found {
			t.bindings = slices.Delete(t.bindings, at, at+1)
		}
	case *WorkspaceSet:
		t.workspaces = put(t.workspaces, e.Workspace, workspaceID)
	case *WorkspaceRemoved:
		t.workspaces = remove(t.workspaces, e.ID, workspaceID)
		// A recreated workspace must not inherit the old role bindings.
		t.bindings = slices.DeleteFunc(t.bindings, func(b Binding) bool { return b.Grant.Workspace == e.ID })
	default:
		return false
	}
	return true
}

func put[T any](all []T, e T, idOf func(T) string) []T {
	at, found := searchByID(all, idOf(e), idOf)
	if found {
		all[at] = e
		return all
	}
	return slices.Insert(all, at, e)
}

func remove[T any](all []T, id string, idOf func(T) string) []T {
	if at, found := searchByID(all, id, idOf); found {
		return slices.Delete(all, at, at+1)
	}
	return all
}
