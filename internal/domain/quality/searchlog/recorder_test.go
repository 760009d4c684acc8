package searchlog_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/quality/searchlog"
	"granary.dev/granary/internal/domain/storeapi"
)

// fakeTTLStore has room for one value, and counts writes. Unlike a store it can live in fake time.
type fakeTTLStore struct {
	storeapi.TTLStore
	value   []byte
	writes  int
	refused int // writes still to fail
}

func (s *fakeTTLStore) PutEntry(_ context.Context, _, _ string, value []byte, _ time.Duration) error {
	if s.refused > 0 {
		s.refused--
		return storeapi.ErrUnavailable
	}
	s.value = value
	s.writes++
	return nil
}

func (s *fakeTTLStore) GetEntry(context.Context, string, string) ([]byte, error) {
	if s.value == nil {
		return nil, storeapi.ErrNotFound
	}
	return s.value, nil
}

func (s *fakeTTLStore) DeleteEntry(context.Context, string, string) error {
	s.value = nil
	return nil
}

func recorder(t testing.TB, s *fakeTTLStore) (r *searchlog.Recorder) {
	r = searchlog.New(searchlog.Config{
		TTLStore: s,
		Now:      time.Now,
		MayWrite: func(context.Context) error { return nil },
		Due:      func() { r.Save(t.Context()) },
	})
	t.Cleanup(r.Close)
	return r
}

// storedAfter waits, and reads the log as the next owner would.
func storedAfter(t *testing.T, wait time.Duration, s *fakeTTLStore) *searchlog.Log {
	t.Helper()
	time.Sleep(wait)
	synctest.Wait()
	l, err := recorder(t, s).Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return &l
}

func TestSearchesAreOneWriteAlsoAfterAnOutage_C8(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := &fakeTTLStore{refused: 1}, time.Now()
		r := recorder(t, s)
		var users sync.WaitGroup
		for i := range 100 {
			users.Go(func() { r.Searched("", "lunch", time.Millisecond, i%4 > 0) })
		}
		users.Wait()
		got := storedAfter(t, 10*time.Minute, s).Sum(start, time.Hour)
		if want := (searchlog.Count{Searches: 100, Unanswered: 25, Took: 100 * time.Millisecond}); got != want ||
			s.writes != 1 {
			t.Errorf("%+v in %d writes", got, s.writes)
		}
		if l := storedAfter(t, (searchlog.Days+1)*24*time.Hour, s); len(l.Hours)+len(l.Questions) > 0 {
			t.Errorf("after its time: %+v", l)
		}
	})
}

func TestAFloodLeavesTheFrequentAndTheNew_C8(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeTTLStore{}
		r := recorder(t, s)
		r.Searched("", "Lunch?", 0, false)
		r.RecordNoResult(" lunch")
		for i := range 1000 {
			time.Sleep(time.Millisecond)
			r.Searched("", fmt.Sprint(i, strings.Repeat("<\x01", 4000)), 0, false)
		}
		got := storedAfter(t, time.Minute, s).Unanswered()
		isNewest := func(q searchlog.Question) bool { return strings.HasPrefix(q.Query, "999<") }
		if len(got) != searchlog.MaxQuestions || got[0].Query != "Lunch?" || got[0].Reports != 1 ||
			!slices.ContainsFunc(got, isNewest) ||
			len(s.value) > 1<<19 {
			t.Errorf("%d questions in %d bytes, first %+v", len(got), len(s.value), got[:2])
		}
	})
}

func TestALateSearchDoesNotBringAnErasedLogBack_C8(t *testing.T) {
	s := &fakeTTLStore{}
	r := recorder(t, s)
	r.RecordNoResult("lunch")
	r.Save(t.Context())
	r.Erase(t.Context())
	r.Searched("", "late", 0, false)
	r.Save(t.Context(), "lunch")
	if s.value != nil || s.writes != 1 {
		t.Errorf("%s after %d writes", s.value, s.writes)
	}
}

// The limit is the reading of the clock, which a count by the hour cannot do without.
func BenchmarkSearched(b *testing.B) {
	r := recorder(b, &fakeTTLStore{})
	for name, f := range map[string]func(){
		"limit":      func() { _ = time.Now() },
		"answered":   func() { r.Searched("", "When is the office open?", time.Millisecond, true) },
		"unanswered": func() { r.Searched("", "When is the office open?", time.Millisecond, false) },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				f()
			}
		})
	}
}

func TestAPartialAnswerIsKeptLikeAnUnansweredQuestion_C8(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := &fakeTTLStore{}, time.Now()
		r := recorder(t, s)
		r.RecordAsked(searchlog.Asked{Question: "Tea and cake?", PartlyAnswered: "Tea and cake?", OpenPart: "cake"})
		r.RecordAsked(searchlog.Asked{Question: "tea and cake", PartlyAnswered: "tea and cake"})
		r.RecordAsked(searchlog.Asked{PartlyAnswered: "Pay and leave?", OpenPart: "leave", Shared: true})

		l := storedAfter(t, time.Minute, s)
		got := l.Unanswered()
		if len(got) != 1 || got[0].Partial != 2 || got[0].Searches != 0 || got[0].OpenPart != "cake" {
			t.Errorf("editors get %+v", got)
		}
		if count := l.Sum(start, time.Hour); count.Unanswered != 0 {
			t.Errorf("partial answers count as unanswered: %+v", count)
		}

		l.IncludeShared()
		if got, frequent := l.Unanswered(), l.Frequent(); len(got) != 2 || frequent[1].Searches != 1 {
			t.Errorf("admins get %+v and %+v", got, frequent)
		}
		if l := storedAfter(t, (searchlog.Days+1)*24*time.Hour, s); len(l.Questions)+len(l.Shared) > 0 {
			t.Errorf("after its time: %+v", l)
		}
	})
}
