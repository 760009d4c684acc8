package tenant_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/tenant"
)

func TestATierAndItsOverridesMakeTheLimits_B4(t *testing.T) {
	w := newTenant(t)
	w.must(w.t.Create(tenant.Spec{
		DisplayName: "Acme",
		Tier:        settings.TierProfessional,
		Overrides:   settings.Limits{StorageBytes: 7},
	}))
	base, _ := settings.LimitsOf(settings.TierProfessional)
	want := base
	want.StorageBytes = 7
	if got := w.t.Limits(); got != want {
		t.Errorf("limits %+v, want %+v", got, want)
	}
	etag := w.t.Etag()
	w.must(w.t.Update(etag, tenant.Spec{Tier: settings.TierStarter}))
	if got, _ := settings.LimitsOf(settings.TierStarter); w.t.Limits() != got || w.t.Etag() == etag {
		t.Errorf("taken back: %+v", w.t.Limits())
	}
	_, err := w.t.Update(etag, tenant.Spec{Tier: settings.TierEnterprise})
	refused(t, err, apierror.CodeAborted, apierror.ReasonEtagMismatch)
	for _, bad := range []tenant.Spec{{Tier: "gold"}, {Tier: ""}, {Tier: settings.TierStarter, Overrides: settings.Limits{APICallsPerHour: -1}}} {
		_, err := w.t.Update("", bad)
		refused(t, err, apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid)
	}
	if events, err := w.t.Update("", w.t.Spec()); err != nil || len(events) > 0 {
		t.Errorf("the same again: %v, %v", events, err)
	}
}

func TestUnknownTenantCanOnlyBeCreated_B1(t *testing.T) {
	w := newTenant(t)
	for name, decide := range map[string]func() ([]kb.Event, error){
		"update":   func() ([]kb.Event, error) { return w.t.Update("", tenant.Spec{Tier: settings.TierStarter}) },
		"suspend":  func() ([]kb.Event, error) { return w.t.Suspend("", "") },
		"resume":   func() ([]kb.Event, error) { return w.t.Resume("") },
		"delete":   func() ([]kb.Event, error) { return w.t.Delete("", epoch) },
		"undelete": func() ([]kb.Event, error) { return w.t.Undelete("") },
	} {
		if _, err := decide(); !apierror.Is(err, apierror.ReasonTenantNotFound) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if w.t.Known() || w.t.Explicit() {
		t.Error("it is known")
	}
	w.apply(w.t.Register(tenant.KBEntry{ID: "docs", UID: "u", Created: epoch})...) // it exists implicitly, by its use
	w.must(w.t.Create(tenant.Spec{Tier: settings.TierStarter}))
	if !w.t.Explicit() || !w.t.Lists("docs") {
		t.Error("what it had is lost")
	}
	_, err := w.t.Create(tenant.Spec{Tier: settings.TierStarter})
	refused(t, err, apierror.CodeAlreadyExists, apierror.ReasonTenantExists)
}

func TestUndeleteWorksOnlyUntilThePurge_I3(t *testing.T) {
	w := newTenant(t)
	w.must(w.t.Create(tenant.Spec{Tier: settings.TierStarter}))
	w.must(w.t.Suspend("", "unpaid"))
	purge := epoch.Add(time.Hour)
	w.must(w.t.Delete("", purge))
	if w.t.State() != tenant.StateDeleted || !apierror.Is(w.t.State().Admits(), apierror.ReasonTenantDeleted) {
		t.Errorf("state %d", w.t.State())
	}
	if events, err := w.t.Delete("", purge.Add(time.Hour)); err != nil || len(events) > 0 {
		t.Errorf("a second deletion gives it more time: %v, %v", events, err)
	}
	if events := w.t.Purge(purge.Add(-time.Nanosecond)); events != nil {
		t.Error("erased before its time")
	}
	w.must(w.t.Undelete(""))
	if w.t.State() != tenant.StateSuspended || w.t.SuspendReason() != "unpaid" ||
		w.t.Purge(purge.Add(time.Hour)) != nil {
		t.Errorf("taken back: state %d", w.t.State())
	}
	w.must(w.t.Delete("", purge))
	w.must(w.t.Delete("", epoch)) // sooner
	w.apply(w.t.Purge(epoch)...)
	if w.t.State() != tenant.StatePurging || w.t.Purge(purge) != nil {
		t.Error("the erasure does not begin, or begins twice")
	}
	if _, err := w.t.Undelete(""); !apierror.Is(err, apierror.ReasonTenantNotFound) {
		t.Errorf("taken back while it is being erased: %v", err)
	}
	if _, err := w.t.Create(tenant.Spec{Tier: settings.TierStarter}); !apierror.Is(err, apierror.ReasonUnavailable) {
		t.Errorf("created while it is being erased: %v", err)
	}
}

// An erased tenant keeps only its revision, and so does one that is being erased.
func TestErasedTenantIsUnknown_I3_INV12(t *testing.T) {
	w := newTenant(t)
	w.must(w.t.Create(tenant.Spec{DisplayName: "Acme", Tier: settings.TierEnterprise}))
	w.must(w.t.CreateKey(owner(), tenant.APIKey{ID: "k", Grants: owner()}, epoch))
	w.must(w.t.Bind(owner(), tenant.Binding{Subject: "jane", Grant: tenant.Grant{Role: tenant.RoleAdmin}}))
	w.must(w.t.CreateWorkspace(tenant.Workspace{ID: "legal", Created: epoch}))
	w.must(w.t.Delete("", epoch))
	w.apply(w.t.Purge(epoch)...)
	remains := w.t.PurgeTombstone()
	if remains.State() != tenant.StatePurging || remains.Revision() != w.t.Revision() ||
		len(remains.Bindings("")) > 0 ||
		remains.Spec().DisplayName != "" {
		t.Errorf("remains %+v", remains.Spec())
	}
	w.t.ResetTo(w.t.Revision(), epoch)
	image, err := w.t.Freeze()()
	if err != nil {
		t.Fatal(err)
	}
	again, err := tenant.Restore("acme", settings.TierStarter, image)
	if err != nil {
		t.Fatal(err)
	}
	for name, state := range map[string]*tenant.Tenant{"reset": w.t, "restored": again} {
		if _, ok := state.Key("k"); ok || state.Known() || state.Explicit() || state.State() != tenant.StateActive ||
			state.Tier() != settings.TierStarter || len(state.GrantsOf("jane")) > 0 || state.Revision() == 0 {
			t.Errorf("%s: something is left", name)
		}
		if page, _ := state.Workspaces(owner(), "", 10); len(page) != 1 {
			t.Errorf("%s: workspaces %v", name, page)
		}
		events, err := state.Create(tenant.Spec{Tier: settings.TierStarter})
		if err != nil || state.Apply(state.Revision()+1, events[0]) != nil || !state.Known() {
			t.Errorf("%s: the name is not free: %v", name, err)
		}
	}
}

// After any sequence of commands, the state equals the fold of its events and its restored snapshot. Access
// matches the decisions, and a purge never starts early.
func TestTenantStateIsTheFoldOfItsEvents_INV12(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		w := &tenantEnv{T: t, t: tenant.New("acme", settings.TierStarter)}
		now := epoch
		suspended, deleted := false, time.Time{}
		names := rapid.SampledFrom([]string{"a", "b", "legal"})
		roles := rapid.SampledFrom([]tenant.Role{tenant.RoleViewer, tenant.RoleEditor, tenant.RoleAdmin})
		tiers := rapid.SampledFrom(
			[]settings.Tier{settings.TierStarter, settings.TierProfessional, settings.TierEnterprise},
		)
		try := func(events []kb.Event, err error) bool {
			if err == nil {
				w.apply(events...)
			}
			return err == nil
		}
		place := func(r *rapid.T) tenant.Grant {
			g := tenant.Grant{Role: roles.Draw(r, "role")}
			if rapid.Bool().Draw(r, "in a workspace") {
				g.Workspace = names.Draw(r, "workspace")
			}
			return g
		}
		r.Repeat(map[string]func(*rapid.T){
			"create": func(r *rapid.T) { try(w.t.Create(tenant.Spec{Tier: tiers.Draw(r, "tier")})) },
			"update": func(r *rapid.T) {
				try(w.t.Update("", tenant.Spec{
					Tier:      tiers.Draw(r, "tier"),
					Overrides: settings.Limits{StorageBytes: rapid.Int64Range(0, 9).Draw(r, "bytes")},
				}))
			},
			"suspend": func(r *rapid.T) { suspended = try(w.t.Suspend("", names.Draw(r, "reason"))) || suspended },
			"resume":  func(*rapid.T) { suspended = !try(w.t.Resume("")) && suspended },
			"delete": func(r *rapid.T) {
				at := now.Add(time.Duration(rapid.IntRange(0, 5).Draw(r, "hours")) * time.Hour)
				if try(w.t.Delete("", at)) && (deleted.IsZero() || at.Before(deleted)) {
					deleted = at
				}
			},
			"undelete": func(*rapid.T) {
				if try(w.t.Undelete("")) {
					deleted = time.Time{}
				}
			},
			"wait": func(*rapid.T) { now = now.Add(time.Hour) },
			"key": func(r *rapid.T) {
				try(
					w.t.CreateKey(
						owner(),
						tenant.APIKey{ID: names.Draw(r, "id"), MAC: []byte{1}, Grants: []tenant.Grant{place(r)}},
						now,
					),
				)
			},
			"revoke": func(r *rapid.T) { w.apply(w.t.RevokeKey(names.Draw(r, "id"))...) },
			"bind": func(r *rapid.T) {
				try(w.t.Bind([]tenant.Grant{place(r)}, tenant.Binding{
					Subject: names.Draw(r, "subject"),
					Grant:   place(r),
				}))
			},
			"unbind": func(r *rapid.T) {
				try(w.t.Unbind([]tenant.Grant{place(r)}, tenant.Binding{
					Subject: names.Draw(r, "subject"),
					Grant:   place(r),
				}))
			},
			"workspace": func(r *rapid.T) { try(w.t.CreateWorkspace(tenant.Workspace{ID: names.Draw(r, "id")})) },
			"remove":    func(r *rapid.T) { try(w.t.DeleteWorkspace(names.Draw(r, "id"))) },
			"purge": func(r *rapid.T) {
				if w.t.State() == tenant.StatePurging {
					r.SkipNow()
				}
				events := w.t.Purge(now)
				if due := !deleted.IsZero() && !now.Before(deleted); due != (len(events) > 0) {
					r.Fatalf("purge %v at %v, deleted for %v", events, now, deleted)
				}
				w.apply(events...)
			},
			"": func(r *rapid.T) {
				want := tenant.StateActive
				switch {
				case w.t.State() == tenant.StatePurging:
					return
				case !deleted.IsZero():
					want = tenant.StateDeleted
				case suspended:
					want = tenant.StateSuspended
				}
				if w.t.State() != want || (want == tenant.StateActive) != (w.t.State().Admits() == nil) {
					r.Fatalf("state %d, want %d", w.t.State(), want)
				}
			},
		})
	})
}
