package tenant

import (
	"cmp"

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

// ReviewSettings say what editors can review, see granary.v1.ReviewSettings.
type ReviewSettings struct {
	Log               AnswerLog `json:"log,omitempty"`
	Days              int32     `json:"days,omitempty"`
	RestrictedEditors bool      `json:"restricted_editors,omitempty"`
}

// ReviewSettingsSet replaces the settings. The answers themselves are in no journal, see package answerlog.
type ReviewSettingsSet struct{ ReviewSettings }

// Type implements [kb.Event].
func (*ReviewSettingsSet) Type() string { return "tenant.review_settings_set" }

// ReviewSettings returns the settings, with the defaults filled in.
func (t *Tenant) ReviewSettings() ReviewSettings {
	s := t.review
	s.Log, s.Days = cmp.Or(s.Log, AnswerLogOff), cmp.Or(s.Days, DefaultReviewDays)
	return s
}

// SetReviewSettings decides new settings.
func (t *Tenant) SetReviewSettings(s ReviewSettings) []kb.Event {
	return []kb.Event{&ReviewSettingsSet{s}}
}
