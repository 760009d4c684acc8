package tenant

import (
	"cmp"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// AnswerLog says whether all answers are logged for review. A higher value keeps more.
type AnswerLog uint8

// The numbers equal those of granary.v1.AnswerLog.
const (
	AnswerLogOff       AnswerLog = 1
	AnswerLogAnonymous AnswerLog = 2
	AnswerLogNamed     AnswerLog = 3
)

// DefaultReviewDays is how long answers are kept for review until an admin sets another period.
const DefaultReviewDays = 30

// ReviewSettingsName names the settings among the items of a restore.
const ReviewSettingsName = "reviewSettings"

// ReviewSettings say what editors can review, see granary.v1.ReviewSettings.
type ReviewSettings struct {
	Log               AnswerLog `json:"log,omitempty"`
	Days              int32     `json:"days,omitempty"`
	RestrictedEditors bool      `json:"restricted_editors,omitempty"`
	Updated           time.Time `json:"updated,omitzero"`
}

// WithDefaults fills in what is unset.
func (s ReviewSettings) WithDefaults() ReviewSettings {
	s.Log, s.Days = cmp.Or(s.Log, AnswerLogOff), cmp.Or(s.Days, DefaultReviewDays)
	return s
}

// NarrowTo returns the settings that keep and show no more than s or other, and whether that is less than s does.
func (s ReviewSettings) NarrowTo(other ReviewSettings) (_ ReviewSettings, changed bool) {
	s, other = s.WithDefaults(), other.WithDefaults()
	both := ReviewSettings{
		Log:               min(s.Log, other.Log),
		Days:              min(s.Days, other.Days),
		RestrictedEditors: s.RestrictedEditors && other.RestrictedEditors,
		Updated:           s.Updated,
	}
	return both, both != s
}

// ReviewSettingsSet replaces the settings. The answers themselves are in no journal, see package answerlog.
type ReviewSettingsSet struct{ ReviewSettings }

// Type implements [kb.Event].
func (*ReviewSettingsSet) Type() string { return "tenant.review_settings_set" }

// ReviewSettings returns the settings, with the defaults filled in.
func (t *Tenant) ReviewSettings() ReviewSettings { return t.review.WithDefaults() }

// SetReviewSettings decides new settings.
func (t *Tenant) SetReviewSettings(s ReviewSettings) []kb.Event {
	return []kb.Event{&ReviewSettingsSet{s}}
}

// narrowReview returns the settings without what a later change in another copy of the tenant has taken away.
func (t *Tenant) narrowReview(other *Tenant) (_ ReviewSettings, changed bool) {
	if !t.review.Updated.Before(other.review.Updated) {
		return t.review, false
	}
	return t.review.NarrowTo(other.review)
}
