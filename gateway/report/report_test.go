package report

import (
	"context"
	"math"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/embedded"
)

func near(a, b float64) bool { return math.Abs(a-b) < 1e-6 || math.IsNaN(a) && math.IsNaN(b) }

// F2: averages cover only existing samples, and availability combines uptime minutes and successful calls.
func TestF2_FiguresAddUp(t *testing.T) {
	const today = storeapi.Day(20_000)
	now := today.Time().Add(10 * time.Minute)
	up := func(minutes ...int) []byte {
		b := make([]byte, minutesADay/8)
		for _, m := range minutes {
			b[m/8] |= 1 << (m % 8)
		}
		return b
	}
	h := newHistory(now, []storeapi.DayUsage{
		{
			Day: today - 1,
			Usage: storeapi.Usage{
				Calls:      10,
				Failed:     1,
				Users:      4,
				MonthUsers: 5,
				Ratings:    1,
				RatingSum:  5,
				Begun:      2,
				Filled:     1,
				FillMillis: 120_000,
			},
		},
		{
			Day: today,
			Usage: storeapi.Usage{
				Calls:          10,
				Users:          3,
				MonthUsers:     6,
				Ratings:        3,
				RatingSum:      6,
				Documents:      4,
				DocumentMillis: 6000,
			},
		},
	}, []storeapi.NodeDay{
		{Life: "a", Day: today - 1, Up: up(1436, 1437), Searches: 1, Relevance: 500_000},
		{Life: "b", Day: today - 1, Up: up(1437, 1439)},
		{Life: "b", Day: today, Up: up(0, 1, 2, 9, 10), Searches: 3, Relevance: 900_000},
	}, today-1)

	f := h.figures(today, today)
	if f.Users != 3 || f.MonthUsers != 6 || !near(f.Availability, 40) || !near(f.Relevance, .3) ||
		!near(f.DocumentSeconds, 1.5) ||
		!math.IsNaN(f.Completion) ||
		!math.IsNaN(f.FillMinutes) {
		t.Errorf("today: %+v", f)
	}
	f = h.figures(today-1, today-1) // since minute 1436: three of four
	if !near(f.Availability, 75*.9) || !near(f.Completion, .5) || !near(f.FillMinutes, 2) || !near(f.Satisfaction, 5) {
		t.Errorf("yesterday: %+v", f)
	}
	f = h.figures(today-29, today)
	if f.Users != 0 || f.MonthUsers != 6 || f.Calls != 20 || !near(f.Availability, 100*7./14*.95) ||
		!near(f.Satisfaction, 11./4) ||
		!near(f.Relevance, 1.4/4) {
		t.Errorf("month: %+v", f)
	}
	if f = h.figures(today-9, today-8); !math.IsNaN(f.Availability) {
		t.Errorf("before there was anything: %+v", f)
	}
}

// F2: nodes record their uptime minutes and search relevance across midnight and restarts, and each reports
// the total of all.
func TestF2_KeepersRecordUptimeAndRelevance(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	synctest.Test(t, func(t *testing.T) {
		store, err := embedded.Open(t.Context(), embedded.Config{Dir: dir, CollectEvery: 1000 * time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := store.Close(); err != nil {
				t.Error(err)
			}
		}()
		// The clock of a bubble begins at midnight.
		time.Sleep(23*time.Hour + 50*time.Minute)
		var serves atomic.Bool
		serves.Store(true)
		run := func(life string) (*Keeper, func()) {
			k := New(Config{Store: store, Life: life, Serves: serves.Load})
			ctx, end := context.WithCancel(t.Context())
			done := make(chan struct{})
			go func() {
				defer close(done)
				k.Run(ctx)
			}()
			return k, func() { end(); <-done }
		}
		k, end := run("n1#a")
		k.Searched(.5)
		k.Searched(1)
		time.Sleep(15 * time.Minute) // into the next day
		end()
		time.Sleep(10 * time.Minute)
		k, end = run("n1#b")
		k.Searched(0)
		time.Sleep(5*time.Minute + time.Second)
		today := storeapi.DayOf(time.Now())
		each, total, err := k.Report(t.Context(), "", Period{today - 1, today})
		if err != nil || len(each) != 2 {
			t.Fatal(each, err)
		}
		// 23:50 to 00:05 and 00:15 to 00:20, of half an hour, and each minute that was begun.
		if a, b := each[0].Availability, each[1].Availability; !near(a, 100) || !near(b, 100*11./20) {
			t.Errorf("available to %v %% and %v %%", a, b)
		}
		if !near(each[0].Relevance, .75) || !near(each[1].Relevance, 0) || !near(total.Relevance, .5) {
			t.Errorf("relevance %v, %v, %v", each[0].Relevance, each[1].Relevance, total.Relevance)
		}
		if r := k.Recent(); r.Age(time.Now()) > 61 || !near(r.Yesterday.Relevance, .75) ||
			!near(r.Month.Relevance, .5) {
			t.Errorf("metrics show %+v", r)
		}
		serves.Store(false)
		time.Sleep(10 * time.Minute)
		end()
		if each, _, err = k.Report(
			t.Context(),
			"",
			Period{today, today},
		); err != nil ||
			!near(each[0].Availability, 100*12./30) {
			t.Errorf("while nobody is served: %v, %v", each[0].Availability, err)
		}
	})
}
