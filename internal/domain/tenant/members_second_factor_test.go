package tenant

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// newEnrolledTeam has Ada, with the password hash "hash", the second factor "app" at step 10, and the session "first".
func newEnrolledTeam(t *testing.T) *team {
	tm := newTeam(t)
	tm.invite(adminNamed("root"), adaEmail, RoleViewer)
	change := &SecondFactorChange{ID: "app", Step: 10, RecoveryCodes: []string{"r1", "r2"}}
	tm.apply(tm.signIn(SignIn{Invitation: adaEmail, NewPasswordHash: "hash", Change: change}, "first"))
	return tm
}

func withCode(code *CodeProof) SignIn {
	return SignIn{Email: adaEmail, PasswordHash: "hash", Code: code}
}

func appCode(step int64) *CodeProof { return &CodeProof{SecondFactor: "app", Step: step} }

func recoveryCode(digest string) *CodeProof { return &CodeProof{RecoveryCode: digest} }

// expect commits what a sign-in decides, as the grain does also for a wrong code. reason is "" for a success.
func (tm *team) expect(reason string, r SignIn) {
	tm.Helper()
	events, err := tm.signIn(r, "session")
	if (reason == "") != (err == nil) || err != nil && !apierror.Is(err, reason) {
		tm.Errorf("%+v: %v, want %q", r, err, reason)
	}
	if hasEvent[*SessionStarted](events) != (err == nil) {
		tm.Errorf("%+v: %v, with the events %v", r, err, events)
	}
	tm.apply(events, nil)
}

func TestNoWayToASessionGetsAroundASecondFactor_M8(t *testing.T) {
	for name, r := range map[string]SignIn{
		"a sign-in":          {},
		"a new password":     {NewPasswordHash: "new"},
		"a reset link":       {Invitation: "link", NewPasswordHash: "new"},
		"a link and new app": {Invitation: "link", NewPasswordHash: "new", Change: &SecondFactorChange{ID: "b", Step: 1}},
		"a new app":          {Change: &SecondFactorChange{ID: "b", Step: 1}},
		"new recovery codes": {Change: &SecondFactorChange{RecoveryCodes: []string{"r3"}}},
		"a removal":          {Change: &SecondFactorChange{}},
	} {
		t.Run(name, func(t *testing.T) {
			tm := newEnrolledTeam(t)
			r.Email, r.PasswordHash = adaEmail, "hash"
			if r.Invitation != "" {
				link := Invitation{Digest: "link", Expires: tm.now.Add(time.Hour)}
				tm.apply(tm.tenant.Members().ResetPassword(adminNamed("root"), tm.member(adaEmail), link, tm.now))
			}

			tm.expect(apierror.ReasonCodeRequired, r)
			for _, wrong := range []*CodeProof{appCode(0), recoveryCode("r9"), {SecondFactor: "b", Step: 11}} {
				r.Code = wrong
				tm.expect(apierror.ReasonCodeInvalid, r)
			}
			r.Code = appCode(11)
			tm.expect("", r)
		})
	}
}

func TestACodeWorksOnce_M8(t *testing.T) {
	tm := newEnrolledTeam(t)
	tm.expect(apierror.ReasonCodeInvalid, withCode(appCode(10))) // it confirmed the app
	tm.expect("", withCode(appCode(12)))
	tm.expect("", withCode(recoveryCode("r1")))

	tm = tm.backup()
	for _, used := range []*CodeProof{appCode(12), appCode(11), recoveryCode("r1")} {
		tm.expect(apierror.ReasonCodeInvalid, withCode(used))
	}

	renewal := withCode(appCode(13))
	renewal.Change = &SecondFactorChange{RecoveryCodes: []string{"r3"}}
	tm.expect("", renewal)
	for _, used := range []*CodeProof{appCode(13), recoveryCode("r2")} {
		tm.expect(apierror.ReasonCodeInvalid, withCode(used))
	}
}

func TestGuessesAtACodeAreThrottledAcrossRestarts_M8(t *testing.T) {
	tm, guesses := newEnrolledTeam(t), 0
	for end := tm.now.Add(24 * time.Hour); tm.now.Before(end); tm.now = tm.now.Add(10 * time.Second) {
		events, err := tm.signIn(withCode(appCode(0)), "s")
		if tm.apply(events, nil); apierror.Is(err, apierror.ReasonCodeInvalid) {
			guesses++
			tm = tm.backup()
		}
	}
	if guesses != 33 {
		t.Errorf("%d guesses on the first day", guesses)
	}

	tm.expect(apierror.ReasonSignInLimit, withCode(appCode(11)))
	tm.expect("", withCode(recoveryCode("r1")))
	tm.expect("", withCode(appCode(11)))
}

func TestARequiredSecondFactorLeavesNoSessionWithoutOne_M8(t *testing.T) {
	const bob = "bob@example.com"
	tm := newEnrolledTeam(t)
	tm.invite(adminNamed("root"), bob, RoleViewer)
	tm.invite(adminNamed("root"), "cy@example.com", RoleViewer)
	tm.apply(tm.signIn(SignIn{Invitation: bob, NewPasswordHash: "hash"}, "bob's"))

	tm.apply(tm.tenant.Members().ConnectApp(bob, "bob's", App{ID: "by password", Created: tm.now}))
	tm.apply(tm.tenant.Members().ConnectApp(bob, "", App{ID: "by token", Created: tm.now, Claims: &TokenClaims{}}))

	tm.apply(tm.tenant.Members().SetSignInPolicy(true, tm.now), nil)
	if tm = tm.backup(); tm.isSignedIn("bob's") || !tm.isSignedIn("first") {
		t.Error("not exactly the sessions without a second factor have ended")
	}
	if apps := tm.member(bob).Apps; len(apps) != 1 || apps[0].ID != "by token" {
		t.Errorf("his apps: %v", apps)
	}

	removal := withCode(appCode(11))
	removal.Change = &SecondFactorChange{}
	for _, r := range []SignIn{
		{Email: bob, PasswordHash: "hash"},
		{Email: bob, PasswordHash: "hash", NewPasswordHash: "new"},
		{Invitation: "cy@example.com", NewPasswordHash: "new"},
		removal,
	} {
		tm.expect(apierror.ReasonSecondFactorRequired, r)
	}
	tm.expect(
		apierror.ReasonCodeInvalid,
		SignIn{Email: bob, PasswordHash: "hash", Change: &SecondFactorChange{ID: "b"}},
	)
	tm.expect("", SignIn{Email: bob, PasswordHash: "hash", Change: &SecondFactorChange{ID: "b", Step: 1}})

	tm.apply(tm.tenant.Members().ResetSecondFactor(adminNamed("root"), tm.member(adaEmail), tm.now))
	tm.expect(apierror.ReasonSecondFactorRequired, withCode(appCode(11)))
	if ada := tm.member(adaEmail); len(ada.Sessions) > 0 || len(ada.History) != 1 {
		t.Errorf("after a reset: %+v", ada)
	}
}

func TestAReplayRevivesNoCodeFactorOrSession_M8(t *testing.T) {
	const bob = "bob@example.com"
	renewal := withCode(appCode(11))
	renewal.Change = &SecondFactorChange{RecoveryCodes: []string{"r3", "r4"}}

	for name, change := range map[string]func(*team){
		"a used recovery code": func(tm *team) { tm.expect("", withCode(recoveryCode("r1"))) },
		"a used new one":       func(tm *team) { tm.expect("", renewal); tm.expect("", withCode(recoveryCode("r3"))) },
		"a reset": func(tm *team) {
			tm.apply(tm.tenant.Members().ResetSecondFactor(adminNamed("root"), tm.member(adaEmail), tm.now))
		},
		"a requirement": func(tm *team) { tm.apply(tm.tenant.Members().SetSignInPolicy(true, tm.now), nil) },
		"a lifted requirement": func(tm *team) {
			tm.apply(tm.tenant.Members().SetSignInPolicy(true, tm.now), nil)
			tm.apply(tm.tenant.Members().SetSignInPolicy(false, tm.now), nil)
		},
	} {
		tm := newEnrolledTeam(t)
		tm.invite(adminNamed("root"), bob, RoleViewer)
		tm.apply(tm.signIn(SignIn{Invitation: bob, NewPasswordHash: "hash"}, "bob's"))
		restored := tm.backup()
		tm.events = nil
		change(tm)

		for _, e := range restored.tenant.MissedRevocations(tm.tenant, tm.events) {
			if _, isPolicy := e.(*SignInPolicySet); isPolicy {
				restored.apply([]kb.Event{e}, nil)
			}
			restored.apply(restored.tenant.Members().RepeatMemberRevocation(e), nil)
		}

		state := func(tm *team) []any {
			ada := tm.member(adaEmail)
			required := tm.tenant.Members().RequiresSecondFactor()
			return []any{ada.SecondFactor, ada.History, required, tm.isSignedIn("first"), tm.isSignedIn("bob's")}
		}
		if !reflect.DeepEqual(state(restored), state(tm)) {
			t.Errorf("%s: %+v, want %+v", name, state(restored), state(tm))
		}
	}
}

func TestSecondFactorsWaitUntilTheUpgradeIsFinished_M8(t *testing.T) {
	tm := newEnrolledTeam(t)
	set := tm.events[slices.IndexFunc(tm.events, func(e kb.Event) bool { return hasEvent[*SecondFactorSet]([]kb.Event{e}) })]
	for _, e := range []kb.Event{set, &SignInPolicySet{RequireSecondFactor: true}} {
		if err := kb.Fit(kb.FormatFifth, []kb.Event{e}); !apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
			t.Errorf("%s: %v", e.Type(), err)
		}
	}
}
