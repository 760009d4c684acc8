package tenant

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// newAppTeam returns a team whose member ada has connected the app "a", and holds its first refresh token.
func newAppTeam(t *testing.T) *team {
	tm := newTeam(t)
	tm.invite(adminNamed("root"), adaEmail, RoleViewer)
	tm.connectApp("a")
	return tm
}

func (tm *team) connectApp(id string) {
	tm.now = tm.now.Add(time.Second)
	tm.apply(tm.tenant.Members().ConnectApp(adaEmail, "", App{ID: id, Created: tm.now, Claims: &TokenClaims{}}))
	tm.apply(tm.rotate(id, 0))
}

func (tm *team) rotate(id string, generation int64) ([]kb.Event, error) {
	return tm.tenant.RotateAppToken(id, generation, policyWithGrace(testGrace), tm.now)
}

const testGrace = 24 * time.Hour

func policyWithGrace(grace time.Duration) RotationPolicy {
	return RotationPolicy{Limit: &Throttle{Burst: 1, Interval: time.Minute}, Grace: grace}
}

// refreshAfter waits, and presents a token of the app "a". It returns the next one, or 0 if the app was disconnected.
func (tm *team) refreshAfter(wait time.Duration, generation int64) int64 {
	tm.now = tm.now.Add(wait)
	tm.apply(tm.rotate("a", generation))
	_, app, _ := tm.tenant.Members().FindApp("a")
	return app.Generation
}

func (tm *team) hasApp(id string) bool {
	_, app, _ := tm.tenant.Members().FindApp(id)
	return app.IsConnected(tm.now)
}

func TestAReusedCodeOrRefreshTokenDisconnectsItsApp_M8(t *testing.T) {
	tm := newAppTeam(t)
	tm.apply(tm.rotate("a", 0))
	if tm.hasApp("a") {
		t.Error("the app survives the second use of its code")
	}

	tm = newAppTeam(t)
	tm.apply(tm.rotate("a", 1))
	tm.apply(tm.rotate("a", 1))
	if !tm.hasApp("a") {
		t.Error("two refreshes at once end the app")
	}

	tm.now = tm.now.Add(testGrace)
	tm.apply(tm.rotate("a", 1))
	if tm.hasApp("a") {
		t.Error("the app survives the later use of a replaced token")
	}
}

func TestWindowsThatShareARefreshTokenStayConnected_M8(t *testing.T) {
	tm := newAppTeam(t)
	tm.now = tm.now.Add(3 * testGrace) // the grace period starts at a token's replacement, not at its issue

	// Each window continues with its own successor, and refreshes at its own interval in hours.
	windows := []struct{ interval, token int64 }{{1, 1}, {1, 1}, {2, 1}, {17, 1}}
	for hour := int64(1); hour < 100; hour++ {
		tm.now = tm.now.Add(time.Hour)
		for i, w := range windows {
			if hour%w.interval == 0 {
				windows[i].token = tm.refreshAfter(33*time.Second, w.token)
			}
			if !tm.hasApp("a") {
				t.Fatalf("window %d ends the app in hour %d", i, hour)
			}
		}
	}

	if kept := len(tm.member(adaEmail).Apps[0].Replaced); kept > 24 {
		t.Errorf("the app keeps %d replaced tokens", kept)
	}
}

func TestNoUseExtendsAGracePeriod_M8(t *testing.T) {
	tm := newAppTeam(t)
	tm.refreshAfter(0, 1)
	current := tm.refreshAfter(testGrace-time.Second, 2)

	tm = tm.backup() // a snapshot has the grace periods
	if got := tm.refreshAfter(0, 1); got != current {
		t.Errorf("in its last second, a replaced token gets generation %d", got)
	}
	if tm.refreshAfter(time.Second, 1) != 0 {
		t.Error("the app survives a late reuse")
	}
}

func TestOnlyTheLastReplacedTokensHaveAGracePeriod_M8(t *testing.T) {
	tm := newAppTeam(t)
	for i := range int64(maxReplacedTokens + 1) {
		tm.refreshAfter(time.Minute, i+1)
	}
	if tm.refreshAfter(0, 2) == 0 || tm.refreshAfter(0, 1) != 0 {
		t.Errorf("the app does not keep exactly %d tokens", maxReplacedTokens)
	}
}

func TestTheUpgradeRevivesNoReplacedToken_M8(t *testing.T) {
	tm := newAppTeam(t)
	events, err := tm.tenant.RotateAppToken("a", 1, policyWithGrace(0), tm.now)
	tm.apply(events, err)
	if err := kb.Fit(kb.FormatSixth, events); err != nil {
		t.Errorf("a rotation during the upgrade: %v", err)
	}

	if tm.refreshAfter(0, 1) == 0 || tm.refreshAfter(MinRefreshGrace, 1) != 0 {
		t.Errorf("the token does not work for exactly %s", MinRefreshGrace)
	}
}

func TestAnAppEndsWhenIdleOrOld_M8(t *testing.T) {
	tm := newAppTeam(t)
	tm.now = tm.now.Add(AppIdleTimeout)
	if _, err := tm.rotate("a", 1); !apierror.Is(err, apierror.ReasonAppGrantInvalid) || tm.hasApp("a") {
		t.Errorf("an idle app refreshes: %v", err)
	}

	tm = newAppTeam(t)
	days := 0
	for ; tm.hasApp("a") && days < 400; days++ {
		tm.apply(tm.rotate("a", int64(days+1)))
		tm.now = tm.now.Add(24 * time.Hour)
	}
	if days != 365 {
		t.Errorf("an app in daily use lasts %d days", days)
	}
}

func TestAFurtherAppReplacesTheStalest_M8(t *testing.T) {
	tm := newAppTeam(t)
	for i := 1; i < maxApps; i++ {
		tm.connectApp(fmt.Sprint(i))
	}
	tm.apply(tm.rotate("a", 1))
	tm.connectApp("last")

	if !tm.hasApp("a") || tm.hasApp("1") || len(tm.member(adaEmail).Apps) != maxApps {
		t.Errorf("the apps are %+v", tm.member(adaEmail).Apps)
	}
}

func TestRotationsAreLimited_M8(t *testing.T) {
	tm := newAppTeam(t)
	limit := policyWithGrace(testGrace)
	tm.apply(tm.tenant.RotateAppToken("a", 1, limit, tm.now))

	if _, err := tm.tenant.RotateAppToken("a", 2, limit, tm.now); !apierror.Is(err, apierror.ReasonSignInLimit) {
		t.Errorf("a rotation beyond the limit: %v", err)
	}
}

func TestAnEndedSessionConnectsNoApp_M8(t *testing.T) {
	tm := newAppTeam(t)
	_, err := tm.tenant.Members().ConnectApp(adaEmail, "ended", App{ID: "b", Created: tm.now})
	if !apierror.Is(err, apierror.ReasonMemberRequired) {
		t.Error(err)
	}
}

func TestARestoreRevivesNoAppAndNoReplacedToken_M8(t *testing.T) {
	tm := newAppTeam(t)
	tm.connectApp("b")
	restored, since := tm.backup(), len(tm.events)

	tm.apply(tm.tenant.Members().DisconnectApp(Admin{}, adaEmail, "a"), nil)
	tm.apply(tm.rotate("b", 1))
	tm.apply(tm.rotate("b", 2))

	missed := restored.tenant.MissedRevocations(tm.tenant, tm.events[since:])
	if err := kb.Fit(kb.FormatSixth, missed); err != nil {
		t.Errorf("a backup from before the upgrade: %v", err)
	}
	for _, e := range missed {
		restored.apply(restored.tenant.Members().RepeatMemberRevocation(e), nil)
	}
	if _, b, _ := restored.tenant.Members().FindApp(
		"b",
	); restored.hasApp("a") || b.Generation != 3 ||
		len(missed) != 2 {
		t.Errorf("after %d revocations, the apps are %+v", len(missed), restored.member(adaEmail).Apps)
	}
}

func TestAnAppOnlyReadsWhatItsMemberReads_M8(t *testing.T) {
	held := []Grant{
		{Role: RoleEditor, Workspace: "legal"},
		{Role: RoleAdmin, KnowledgeBase: "hr"},
		{Role: "unknown"},
	}
	for scope, want := range map[string][]Grant{
		"":     {{Role: RoleViewer, Workspace: "legal"}, {Role: RoleViewer, KnowledgeBase: "hr", AllDocuments: true}},
		"wiki": {{Role: RoleViewer, Workspace: "legal", KnowledgeBase: "wiki"}},
	} {
		if got := AppGrants(held, scope); !slices.Equal(got, want) {
			t.Errorf("for %q: %+v", scope, got)
		}
	}
}

func TestReplayedAppRevocationsFollowAnAddressChange_M8(t *testing.T) {
	tm := newAppTeam(t)
	tm.connectApp("b")
	restored, since := tm.backup(), len(tm.events)

	tm.apply(tm.tenant.Members().DisconnectApp(Admin{}, adaEmail, "a"), nil)
	tm.apply(tm.rotate("b", 1))

	restored.apply(restored.tenant.Members().ChangeAddress(restored.member(adaEmail), "renamed@example.com", tm.now))
	for _, e := range tm.events[since:] {
		restored.apply(restored.tenant.Members().RepeatMemberRevocation(e), nil)
	}

	if restored.hasApp("a") {
		t.Error("the disconnected app is connected again")
	}
	if _, b, _ := restored.tenant.Members().FindApp("b"); b.Generation != 2 {
		t.Errorf("the refresh token has generation %d, want 2", b.Generation)
	}
}
