package searchlog_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAMembersQuestionIsStoredOnlyOnceSeveralHaveAskedIt_M12(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeTTLStore{}
		r := recorder(t, s)

		for _, member := range []string{"ann@example.com", "Ann@example.com", "bob@example.com"} {
			r.Searched(member, "Am I pregnant?", time.Millisecond, true)
			l := storedAfter(t, 5*time.Hour, s)
			if len(l.Frequent()) > 0 || strings.Contains(string(s.value), "pregnant") {
				t.Fatalf("after %s, the store has %s", member, s.value)
			}
		}

		r.Searched("", "am i pregnant", time.Millisecond, true)
		if guessed := storedAfter(t, time.Minute, s).Frequent(); guessed[0].Searches != 1 {
			t.Errorf("an application's guess shows %+v", guessed)
		}

		r.Searched("cy@example.com", "am i pregnant", time.Millisecond, true)
		top := storedAfter(t, time.Hour, s).Frequent()
		storesHour := strings.Contains(string(s.value), "T15:")
		if len(top) != 1 || top[0].Searches != 5 || top[0].Last.Hour() != 0 || storesHour {
			t.Errorf("the top queries are %+v, and the store has %s", top, s.value)
		}
	})
}

func TestAMembersQuestionToSeveralKnowledgeBasesIsNoTopQuery_M12(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeTTLStore{}
		r := recorder(t, s)
		r.RecordShared("ann@example.com", "of a member", false)
		r.RecordShared("", "of an application", false)

		l := storedAfter(t, time.Hour, s)
		l.IncludeShared()
		if top := l.Frequent(); len(l.Unanswered()) != 2 || len(top) != 1 || top[0].Query != "of an application" {
			t.Errorf("the log is %+v", l)
		}
	})
}

func TestTheNewestQuestionsOfADayStayWithoutTheirTimes_M12(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeTTLStore{}
		r := recorder(t, s)
		for i := range 300 {
			r.Searched("", fmt.Sprintf("question %03d", i), time.Millisecond, false)
			time.Sleep(2 * time.Minute)
		}

		if l := storedAfter(t, time.Hour, s); l.Questions["question 299"].Searches != 1 || len(l.Questions) != 200 {
			t.Errorf("the newest question is lost: %v", l.Questions)
		}
	})
}
