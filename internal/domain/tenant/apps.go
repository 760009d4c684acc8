package tenant

import (
	"cmp"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// AppPrefix starts the resource name of a connected app. The id follows.
const AppPrefix = "connectedApps/"

// Time limits of a connected app.
const (
	// AppCodeLifetime is the time between a member's consent and the app's first request for tokens.
	AppCodeLifetime = time.Minute
	// AppIdleTimeout ends an app that gets no new tokens, and AppLifetime one that does.
	AppIdleTimeout = 30 * 24 * time.Hour
	AppLifetime    = 365 * 24 * time.Hour

	// MinRefreshGrace lets an app repeat its last refresh, because it sent two at once or lost the response.
	MinRefreshGrace = 30 * time.Second
	// MaxRefreshGrace is the longest that an operator can let a replaced refresh token work.
	MaxRefreshGrace = 7 * 24 * time.Hour
)

// maxApps is per member. A further app replaces the one that has gone longest without new tokens.
const maxApps = 20

// maxReplacedTokens is per app. It covers hourly refreshes for [MaxRefreshGrace].
const maxReplacedTokens = 200

// App is an OAuth client that a member has allowed to read their documents. Its tokens are signed statements that name
// its id, so nothing secret is stored here.
type App struct {
	ID            string `json:"id"` // random
	DisplayName   string `json:"display_name"`
	Destination   string `json:"destination"`
	KnowledgeBase string `json:"knowledge_base,omitempty"` // "": all that the member may read

	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"` // at the latest

	// SSO means that a session of single sign-on connected the app. It lasts while the provider confirms the member.
	SSO bool `json:"sso,omitempty"`
	// Claims is nil if the member had a session.
	Claims *TokenClaims `json:"claims,omitempty"`

	// Generation is that of the current refresh token. It is 0 until the authorization code is used.
	Generation int64     `json:"generation,omitempty"`
	Refreshed  time.Time `json:"refreshed,omitzero"`

	Replaced []ReplacedToken `json:"replaced,omitempty"` // oldest first
}

// ReplacedToken is a refresh token in its grace period. The windows of an assistant each keep a copy of one token in
// memory, and present it long after another window has replaced it.
type ReplacedToken struct {
	Generation int64     `json:"generation"`
	GraceEnd   time.Time `json:"grace_end"`
}

// RotationPolicy is how a server limits the use of refresh tokens.
type RotationPolicy struct {
	Limit *Throttle
	// Grace is how long a token still works after this rotation. With 0, only [MinRefreshGrace] applies.
	Grace time.Duration
}

// TokenClaims is what a member's access token said when they connected an app. The app must keep it, because a rule may
// deny a group that only the token names.
type TokenClaims struct {
	Subject          string   `json:"subject"`
	Roles            []string `json:"roles,omitempty"`
	Workspace        string   `json:"workspace,omitempty"`
	Groups           []string `json:"groups,omitempty"`
	Aliases          []string `json:"aliases,omitempty"`
	GroupsIncomplete bool     `json:"groups_incomplete,omitempty"`

	// ProviderVersion is set if the tenant's own identity provider issued the token. The app ends with that version.
	ProviderVersion int64 `json:"provider_version,omitempty"`
}

// End returns when the app's access ends, unless it gets new tokens before.
func (a App) End() time.Time {
	end := a.Refreshed.Add(AppIdleTimeout)
	if a.Generation == 0 {
		end = a.Created.Add(AppCodeLifetime)
	}

	if a.Expires.Before(end) {
		return a.Expires
	}
	return end
}

// IsConnected reports whether the app has got tokens, and may still use them.
func (a App) IsConnected(now time.Time) bool { return a.Generation > 0 && now.Before(a.End()) }

// isInGrace reports whether a refresh token has been replaced, but still works.
func (a App) isInGrace(generation int64, now time.Time) bool {
	isRepetition := generation > 0 && generation == a.Generation-1 && now.Sub(a.Refreshed) < MinRefreshGrace
	return isRepetition || slices.ContainsFunc(a.Replaced, func(r ReplacedToken) bool {
		return r.Generation == generation && now.Before(r.GraceEnd)
	})
}

// AppGrants limits a member's grants to what their app gets: reading the same documents, and only those of one knowledge
// base if it is named.
func AppGrants(held []Grant, knowledgeBase string) (grants []Grant) {
	for _, h := range held {
		g := Grant{
			Role:          RoleViewer,
			Workspace:     h.Workspace,
			KnowledgeBase: cmp.Or(h.KnowledgeBase, knowledgeBase),
			AllDocuments:  h.seesAll(),
		}
		isInScope := knowledgeBase == "" || g.KnowledgeBase == knowledgeBase
		if h.Role.Covers(RoleViewer) && isInScope && !slices.Contains(grants, g) {
			grants = append(grants, g)
		}
	}
	return grants
}

// AppGrantInvalidError is the one error for a code or refresh token that is forged, used, revoked or expired.
func AppGrantInvalidError() error {
	return apierror.Errorf(apierror.CodeUnauthenticated, apierror.ReasonAppGrantInvalid,
		"The authorization has expired, or was used or revoked. Connect the app again.")
}

// MemberRequiredError refuses a caller who is no member.
func MemberRequiredError() error {
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonMemberRequired,
		"Only members have connected apps. Sign in with your email address, or ask an admin to add you as a member.")
}

// FindApp looks up an app, which may have reached a time limit.
func (ms *Members) FindApp(id string) (Member, App, bool) {
	m, _ := ms.Find(ms.index[id])
	at := slices.IndexFunc(m.Apps, func(a App) bool { return a.ID == id })
	if at < 0 {
		return Member{}, App{}, false
	}
	return m, m.Apps[at], true
}

// ConnectApp decides to record a member's consent. session is the digest of their session, if they have one. It is
// checked again, because a gateway may not yet know that a reset has ended it.
func (ms *Members) ConnectApp(email, session string, a App) ([]kb.Event, error) {
	m, found := ms.Find(email)
	if a.Claims == nil {
		holder, s, _ := ms.FindSession(session)
		found = found && holder.ID == m.ID
		a.SSO = s.SSO
	}
	if !found || m.Deactivated {
		return nil, MemberRequiredError()
	}

	if c := m.confirmation(); a.SSO && c.RefreshToken == "" {
		a.Expires = c.Expires
	}
	if limit := a.Created.Add(AppLifetime); a.Expires.IsZero() || a.Expires.After(limit) {
		a.Expires = limit
	}

	// Apps that have ended go without an event, see applyApps.
	var events []kb.Event
	if valid := withoutEndedApps(m.Apps, a.Created); len(valid) >= maxApps {
		stalest := slices.MinFunc(valid, func(x, y App) int { return x.Refreshed.Compare(y.Refreshed) })
		events = append(events, &AppDisconnected{Email: m.Email, ID: stalest.ID})
	}
	return append(events, &AppConnected{Email: m.Email, App: a}), nil
}

// RotateAppToken decides on the use of an app's refresh token, or of its authorization code, whose generation is 0. A
// token that returns after its grace period may have been stolen, so it disconnects the app (RFC 9700, section 4.14).
func (t *Tenant) RotateAppToken(id string, generation int64, p RotationPolicy, now time.Time) ([]kb.Event, error) {
	m, a, found := t.members.FindApp(id)
	if !found || !now.Before(a.End()) {
		return nil, AppGrantInvalidError()
	}
	if err := t.State().Admits(); err != nil {
		return nil, err
	}

	switch {
	case a.isInGrace(generation, now):
		// The caller gets the current token, so all windows stay on one chain, and no use extends a grace period.
		return nil, nil
	case generation < a.Generation:
		return []kb.Event{&AppDisconnected{Email: m.Email, ID: id}}, nil
	}

	// Only rotations are limited, so that a thief cannot delay the detection of a reuse.
	if p.Limit.Charge(id, now) != nil {
		return nil, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonSignInLimit,
			"The app asks for tokens too often. Use an access token until it expires.").After(p.Limit.Interval)
	}

	// The token is ahead of the stored generation if the database went back in time.
	rotated := &AppTokenRotated{Email: m.Email, ID: id, Generation: generation + 1, Time: now}
	if generation > 0 { // a code works only once
		rotated.Grace = p.Grace
	}
	return []kb.Event{rotated}, nil
}

// ListApps returns the connected apps of the member with a name. caller is the address of the member who asks, if any.
func (ms *Members) ListApps(by Admin, caller, name string, now time.Time) ([]App, error) {
	if name == "" && caller == "" {
		return nil, MemberRequiredError()
	}

	m, err := ms.Named(cmp.Or(name, caller))
	if isOwn := err == nil && m.Email == caller; !isOwn {
		err = cmp.Or(by.check(), err) // only an admin learns who is a member
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(m.Apps), func(a App) bool { return !a.IsConnected(now) }), nil
}

// DisconnectApp decides to end an app. It returns no events for an unknown app, and likewise for another member's unless
// the caller is an admin.
func (ms *Members) DisconnectApp(by Admin, caller, id string) []kb.Event {
	m, _, found := ms.FindApp(id)
	if !found || m.Email != caller && by.check() != nil {
		return nil
	}
	return []kb.Event{&AppDisconnected{Email: m.Email, ID: id}}
}

func withoutEndedApps(apps []App, now time.Time) []App {
	return slices.DeleteFunc(slices.Clone(apps), func(a App) bool { return !now.Before(a.End()) })
}
