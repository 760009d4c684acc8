package tenant

import (
	"reflect"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

func TestL10_ARestoreOnlyNarrowsTheReviewSettings(t *testing.T) {
	set := func(log AnswerLog, days int32, editors bool, at int64) *ReviewSettingsSet {
		return &ReviewSettingsSet{ReviewSettings{log, days, editors, time.Unix(at, 0)}}
	}
	first, lost := set(AnswerLogNamed, 7, true, 1), set(AnswerLogAnonymous, 90, false, 2)
	newer, missed := tenantAfter(t, first, lost), []kb.Event{lost}

	backup := tenantAfter(t, first)
	repeated := backup.MissedRevocations(newer, missed)
	backup.KeepRevoked(newer, func(string) bool { return true })

	got := backup.ReviewSettings()
	if got.Log != AnswerLogAnonymous || got.Days != 7 || got.RestrictedEditors {
		t.Errorf("a restore has %+v", got)
	}
	if !reflect.DeepEqual(repeated, backup.SetReviewSettings(got)) {
		t.Errorf("a replay repeats %v", repeated)
	}
	if got := tenantAfter(t, set(AnswerLogNamed, 7, true, 3)).MissedRevocations(newer, missed); len(got) > 0 {
		t.Errorf("a replay undoes a change after the restore with %v", got)
	}
}
