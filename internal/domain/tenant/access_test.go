package tenant_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/tenant"
)

// must applies a rule's events, and fails the test on an error.
func (w *tenantEnv) must(events []kb.Event, err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
	w.apply(events...)
}

// owner returns the grants of a tenant-wide admin.
func owner() []tenant.Grant { return []tenant.Grant{{Role: tenant.RoleAdmin}} }

func TestNobodyGrantsMoreThanTheyHave_B1(t *testing.T) {
	legal := []tenant.Grant{{Role: tenant.RoleAdmin, Workspace: "legal"}}
	for name, c := range map[string]struct {
		giver []tenant.Grant
		given tenant.Grant
		may   bool
	}{
		"the same":                            {owner(), tenant.Grant{Role: tenant.RoleAdmin}, true},
		"a weaker role":                       {owner(), tenant.Grant{Role: tenant.RoleViewer}, true},
		"a smaller place":                     {owner(), tenant.Grant{Role: tenant.RoleAdmin, KnowledgeBase: "docs"}, true},
		"a stronger role":                     {[]tenant.Grant{{Role: tenant.RoleEditor}}, tenant.Grant{Role: tenant.RoleAdmin}, false},
		"a larger place":                      {legal, tenant.Grant{Role: tenant.RoleViewer}, false},
		"another workspace":                   {legal, tenant.Grant{Role: tenant.RoleViewer, Workspace: "default"}, false},
		"a knowledge base of any place":       {legal, tenant.Grant{Role: tenant.RoleViewer, KnowledgeBase: "docs"}, false},
		"a knowledge base while it is there":  {legal, tenant.Grant{Role: tenant.RoleAdmin, Workspace: "legal", KnowledgeBase: "docs"}, true},
		"the workspace of one knowledge base": {[]tenant.Grant{{Role: tenant.RoleAdmin, Workspace: "legal", KnowledgeBase: "docs"}}, tenant.Grant{Role: tenant.RoleViewer, Workspace: "legal"}, false},
		"two halves make no whole":            {[]tenant.Grant{{Role: tenant.RoleViewer}, {Role: tenant.RoleAdmin, Workspace: "legal"}}, tenant.Grant{Role: tenant.RoleAdmin}, false},
		"by nobody":                           {nil, tenant.Grant{Role: tenant.RoleViewer}, false},
		"by an unknown role":                  {[]tenant.Grant{{Role: "root"}}, tenant.Grant{Role: tenant.RoleViewer}, false},
	} {
		w := newTenant(t)
		w.must(w.t.CreateWorkspace(tenant.Workspace{ID: "legal", Created: epoch}))
		_, err := w.t.CreateKey(
			c.giver,
			tenant.APIKey{
				ID:     "k",
				MAC:    []byte("m"),
				Grants: []tenant.Grant{{Role: tenant.RoleViewer, Workspace: "legal", KnowledgeBase: "docs"}, c.given},
			},
			epoch,
		)
		if _, bound := w.t.Bind(c.giver, tenant.Binding{Subject: "jane", Grant: c.given}); (bound == nil) != c.may {
			t.Errorf("%s, bound: %v", name, bound)
		} else if bound != nil {
			refused(t, bound, apierror.CodePermissionDenied, apierror.ReasonPermission)
		}
		if c.may != (err == nil) && c.giver != nil {
			t.Errorf("%s, as a key: %v", name, err)
		}
	}
}

func TestRevokingARoleNeedsTheRightToGrantIt_B1(t *testing.T) {
	w := newTenant(t)
	w.must(w.t.Bind(owner(), tenant.Binding{
		Subject: "jane",
		Grant:   tenant.Grant{Role: tenant.RoleAdmin, KnowledgeBase: "docs"},
	}))
	editor := []tenant.Grant{{Role: tenant.RoleEditor}}
	weaker := tenant.Binding{Subject: "jane", Grant: tenant.Grant{Role: tenant.RoleViewer, KnowledgeBase: "docs"}}
	_, err := w.t.Bind(editor, weaker)
	refused(t, err, apierror.CodePermissionDenied, apierror.ReasonPermission)
	_, err = w.t.Unbind(editor, weaker)
	refused(t, err, apierror.CodePermissionDenied, apierror.ReasonPermission)
	if got := w.t.GrantsOf("jane"); len(got) != 1 || got[0].Role != tenant.RoleAdmin {
		t.Errorf("jane has %v", got)
	}
	w.must(w.t.Bind(owner(), weaker))
	if got := w.t.GrantsOf("jane"); len(got) != 1 || got[0].Role != tenant.RoleViewer {
		t.Errorf("a second role in the same place: %v", got)
	}
	if events, err := w.t.Bind(owner(), weaker); err != nil || len(events) > 0 {
		t.Errorf("the same again: %v, %v", events, err)
	}
	w.must(w.t.Unbind(owner(), tenant.Binding{Subject: "jane", Grant: tenant.Grant{KnowledgeBase: "docs"}}))
	if events, err := w.t.Unbind(editor, weaker); err != nil || len(events) > 0 || len(w.t.GrantsOf("jane")) > 0 {
		t.Errorf("taken twice: %v, %v", events, err)
	}
}

func TestKeyRevocationIsFinal_B1(t *testing.T) {
	w := newTenant(t)
	k := tenant.APIKey{
		ID:        "k1",
		MAC:       []byte("mac"),
		Grants:    []tenant.Grant{{Role: tenant.RoleViewer}},
		Created:   epoch,
		CreatedBy: "jane",
		Expires:   epoch.Add(time.Hour),
	}
	w.must(w.t.CreateKey(owner(), k, epoch))
	if events, err := w.t.CreateKey(owner(), k, epoch); err != nil || len(events) > 0 {
		t.Errorf("the same again: %v, %v", events, err)
	}
	other := k
	other.MAC = []byte("other")
	_, err := w.t.CreateKey(owner(), other, epoch)
	refused(t, err, apierror.CodeUnavailable, apierror.ReasonUnavailable)
	if got, ok := w.t.Key("k1"); !ok || string(got.MAC) != "mac" {
		t.Errorf("%v %v", got, ok)
	}
	w.apply(w.t.RevokeKey("k1")...)
	if _, ok := w.t.Key("k1"); ok || w.t.RevokeKey("k1") != nil || w.t.RevokeKey("nobody") != nil {
		t.Error("it is still there, or is revoked twice")
	}
	for name, bad := range map[string]tenant.APIKey{
		"without a role":        {ID: "a"},
		"of an unknown role":    {ID: "a", Grants: []tenant.Grant{{Role: "operator"}}},
		"ended before it began": {ID: "a", Grants: k.Grants, Expires: epoch},
		"of no knowledge base":  {ID: "a", Grants: []tenant.Grant{{Role: tenant.RoleViewer, KnowledgeBase: "../docs"}}},
	} {
		if _, err := w.t.CreateKey(owner(), bad, epoch); !apierror.Is(err, apierror.ReasonRequestInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
	_, err = w.t.CreateKey(
		owner(),
		tenant.APIKey{ID: "a", Grants: []tenant.Grant{{Role: tenant.RoleViewer, Workspace: "nowhere"}}},
		epoch,
	)
	refused(t, err, apierror.CodeNotFound, apierror.ReasonWorkspaceNotFound)
}

func TestKeysBindingsAndWorkspacesAreBounded_B1(t *testing.T) {
	acme := tenant.New("acme", settings.TierStarter)
	fill := func(decide func(i int) ([]kb.Event, error)) (n int) {
		for ; n < 20_000; n++ {
			events, err := decide(n)
			if err != nil {
				refused(t, err, apierror.CodeResourceExhausted, apierror.ReasonTooMany)
				return n
			}
			for _, e := range events {
				if err := acme.Apply(acme.Revision()+1, e); err != nil {
					t.Fatal(err)
				}
			}
		}
		return n
	}
	keys := fill(func(i int) ([]kb.Event, error) {
		return acme.CreateKey(owner(), tenant.APIKey{ID: fmt.Sprint("k", i), Grants: owner()}, epoch)
	})
	bindings := fill(func(i int) ([]kb.Event, error) {
		return acme.Bind(owner(), tenant.Binding{
			Subject: fmt.Sprint("s", i),
			Grant:   tenant.Grant{Role: tenant.RoleViewer},
		})
	})
	workspaces := fill(func(i int) ([]kb.Event, error) {
		return acme.CreateWorkspace(tenant.Workspace{ID: fmt.Sprint("w", i)})
	})
	if keys != 1000 || bindings != 10_000 || workspaces != 1000 {
		t.Errorf("%d keys, %d bindings, %d workspaces", keys, bindings, workspaces)
	}
}

func TestAWorkspaceEndsOnlyWhenItIsEmptyAndItsRolesEndWithIt_B1(t *testing.T) {
	w := newTenant(t)
	w.must(w.t.CreateWorkspace(tenant.Workspace{ID: "legal", DisplayName: "Legal", Created: epoch}))
	_, err := w.t.CreateWorkspace(tenant.Workspace{ID: "legal"})
	refused(t, err, apierror.CodeAlreadyExists, apierror.ReasonWorkspaceExists)
	_, err = w.t.CreateWorkspace(tenant.Workspace{ID: kb.DefaultWorkspace})
	refused(t, err, apierror.CodeAlreadyExists, apierror.ReasonWorkspaceExists)
	w.must(w.t.Bind(owner(), tenant.Binding{
		Subject: "jane",
		Grant:   tenant.Grant{Role: tenant.RoleEditor, Workspace: "legal"},
	}))
	w.must(w.t.Bind(owner(), tenant.Binding{Subject: "jane", Grant: tenant.Grant{Role: tenant.RoleViewer}}))
	w.apply(w.t.Register(tenant.KBEntry{ID: "docs", UID: "u", Workspace: "legal", Created: epoch})...)
	_, err = w.t.DeleteWorkspace("legal")
	refused(t, err, apierror.CodeFailedPrecondition, apierror.ReasonWorkspaceNotEmpty)
	_, err = w.t.DeleteWorkspace(kb.DefaultWorkspace)
	refused(t, err, apierror.CodeFailedPrecondition, apierror.ReasonWorkspaceNotEmpty)
	w.apply(w.t.Unregister("docs", "u")...)
	w.must(w.t.DeleteWorkspace("legal"))
	if events, err := w.t.DeleteWorkspace("legal"); err != nil || len(events) > 0 {
		t.Errorf("deleted twice: %v, %v", events, err)
	}
	w.must(w.t.CreateWorkspace(tenant.Workspace{ID: "legal", Created: epoch}))
	if got := w.t.GrantsOf("jane"); !slices.Equal(got, []tenant.Grant{{Role: tenant.RoleViewer}}) {
		t.Errorf("the role in the former workspace holds in the new one: %v", got)
	}
	w.must(w.t.RenameWorkspace(kb.DefaultWorkspace, "Main"))
	_, err = w.t.RenameWorkspace("nowhere", "x")
	refused(t, err, apierror.CodeNotFound, apierror.ReasonWorkspaceNotFound)
	page, more := w.t.Workspaces(owner(), "", 10)
	if more || len(page) != 2 || page[0].ID != kb.DefaultWorkspace || page[0].DisplayName != "Main" ||
		page[1].ID != "legal" {
		t.Errorf("%v %v", page, more)
	}
}
