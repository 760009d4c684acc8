package tenant

import (
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// Events of members' connected apps.
type (
	// AppConnected records a member's consent. It drops their apps that have reached a time limit.
	AppConnected struct {
		Email string `json:"email"`
		App   App    `json:"app"`
	}
	// AppTokenRotated replaces an app's authorization code or refresh token.
	AppTokenRotated struct {
		Email      string    `json:"email"`
		ID         string    `json:"id"`
		Generation int64     `json:"generation"`
		Time       time.Time `json:"time"`

		Grace time.Duration `json:"grace,omitempty"` // of the replaced token
	}
	// AppDisconnected ends an app with all its tokens.
	AppDisconnected struct {
		Email string `json:"email"`
		ID    string `json:"id"`
	}
)

// Type implements Event.
func (*AppConnected) Type() string { return "tenant.app_connected" }

// Type implements Event.
func (*AppTokenRotated) Type() string { return "tenant.app_token_rotated" }

// Type implements Event.
func (*AppDisconnected) Type() string { return "tenant.app_disconnected" }

// MemberEmail implements MemberRevocation.
func (e *AppTokenRotated) MemberEmail() string { return e.Email }

// MemberEmail implements MemberRevocation.
func (e *AppDisconnected) MemberEmail() string { return e.Email }

// applyApps applies an event of apps. It returns false for any other event.
func (ms *Members) applyApps(event kb.Event) bool {
	switch e := event.(type) {
	case *AppConnected:
		ms.change(e.Email, func(m *Member) { m.Apps = append(withoutEndedApps(m.Apps, e.App.Created), e.App) })
	case *AppTokenRotated:
		ms.change(e.Email, func(m *Member) {
			m.Apps = slices.Clone(m.Apps)
			for i := range m.Apps {
				if m.Apps[i].ID == e.ID {
					m.Apps[i].applyRotation(e)
				}
			}
		})
	case *AppDisconnected:
		ms.change(e.Email, func(m *Member) {
			m.Apps = slices.DeleteFunc(slices.Clone(m.Apps), func(a App) bool { return a.ID == e.ID })
		})
	default:
		return false
	}
	return true
}

func (a *App) applyRotation(e *AppTokenRotated) {
	a.Generation = e.Generation
	a.Refreshed = e.Time

	// The list is copy-on-write, because a snapshot may be reading it.
	var replaced []ReplacedToken
	for _, r := range a.Replaced {
		if e.Time.Before(r.GraceEnd) {
			replaced = append(replaced, r)
		}
	}
	if e.Grace > 0 {
		replaced = append(replaced, ReplacedToken{Generation: e.Generation - 1, GraceEnd: e.Time.Add(e.Grace)})
	}
	a.Replaced = replaced[max(0, len(replaced)-maxReplacedTokens):]
}

// repeatAppRevocation is [Members.RepeatMemberRevocation] for the events of apps.
func (ms *Members) repeatAppRevocation(lost kb.Event) []kb.Event {
	switch e := lost.(type) {
	case *AppDisconnected:
		if m, _, found := ms.FindApp(e.ID); found {
			return []kb.Event{&AppDisconnected{Email: m.Email, ID: e.ID}}
		}
	case *AppTokenRotated:
		if m, a, found := ms.FindApp(e.ID); found && a.Generation < e.Generation {
			// The restored store may be of a format that has no grace periods, and must still take the revocation.
			repeated := *e
			repeated.Grace = 0
			repeated.Email = m.Email
			return []kb.Event{&repeated}
		}
	}
	return nil
}
