package report

import (
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/embedded"
)

// inBubble runs a test with a real store and a fake clock, which begins at midnight.
func inBubble(t *testing.T, test func(*testing.T, *embedded.Store)) {
	dir := filepath.Join(t.TempDir(), "data")
	synctest.Test(t, func(t *testing.T) {
		store, err := embedded.Open(t.Context(), embedded.Config{Dir: dir, CollectEvery: 1000 * time.Hour})
		check(t, err)
		defer func() { check(t, store.Close()) }()
		test(t, store)
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// unreliableStore loses requests or replies.
type unreliableStore struct {
	*embedded.Store
	losesRequests, losesReplies atomic.Bool
}

func (s *unreliableStore) AddMeters(ctx context.Context, b storeapi.MeterBatch) error {
	if s.losesRequests.Load() {
		return errors.New("connection refused")
	}
	if err := s.Store.AddMeters(ctx, b); err != nil || !s.losesReplies.Load() {
		return err
	}
	return errors.New("connection reset")
}

// startRecorder returns a function that records answers of acme, and one that stops the recorder.
func startRecorder(t *testing.T, life string, store MeterStore) (answer func(int64), stop func()) {
	r := NewRecorder(life, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.Run(ctx, store)
	}()

	answer = func(n int64) { storeapi.ConsumptionFunc(r.Record).Record("acme", time.Now(), storeapi.MeterAnswers, n) }
	return answer, func() {
		cancel()
		<-done
	}
}

func wantAnswers(t *testing.T, store Store, when string, want int64) {
	t.Helper()
	today := storeapi.DayOf(time.Now())
	_, total, err := New(Config{Store: store}).Report(t.Context(), "acme", Period{today, today})
	check(t, err)
	if got := total.Meters[storeapi.MeterAnswers]; got != want {
		t.Errorf("%s: %d answers, want %d", when, got, want)
	}
}

func TestO5_RetriedBatchesCountOnceAndACrashOnlyLoses(t *testing.T) {
	inBubble(t, func(t *testing.T, inner *embedded.Store) {
		store := &unreliableStore{Store: inner}
		answer, stop := startRecorder(t, "n1#a", store)

		answer(1)
		time.Sleep(gatherTime + time.Millisecond)
		wantAnswers(t, store, "after a second", 1)

		store.losesReplies.Store(true)
		answer(10)
		time.Sleep(time.Minute)
		answer(100)
		time.Sleep(time.Minute)
		wantAnswers(t, store, "while replies are lost", 11)

		store.losesReplies.Store(false)
		time.Sleep(time.Minute)
		wantAnswers(t, store, "after the outage", 111)

		// For the store, a node whose last requests never arrive has crashed.
		store.losesRequests.Store(true)
		answer(1000)
		stop()
		store.losesRequests.Store(false)

		answer, stop = startRecorder(t, "n1#b", store)
		answer(10_000)
		stop()
		wantAnswers(t, store, "after a crash and a shutdown", 10_111)
	})
}

func TestO5_ASumThatSpansAnErasureIsNotBilledToTheNewTenant(t *testing.T) {
	inBubble(t, func(t *testing.T, store *embedded.Store) {
		answer, stop := startRecorder(t, "n1#a", store)
		defer stop()

		answer(5)
		time.Sleep(gatherTime / 4)
		check(t, store.EndUsage(t.Context(), acquire(t, store, "tenant", "acme"), time.Now()))
		answer(1)
		time.Sleep(2 * gatherTime)
		wantAnswers(t, store, "after the erasure", 0)

		answer(2)
		time.Sleep(2 * gatherTime)
		wantAnswers(t, store, "later", 2)
	})
}

func acquire(t *testing.T, store *embedded.Store, kind, id string) storeapi.Fence {
	t.Helper()
	identity := storeapi.Identity{Kind: kind, Tenant: "acme", ID: id}
	fence, _, err := store.Acquire(t.Context(), identity, storeapi.Claim{Node: "n1"})
	check(t, err)
	return fence
}

func TestO5_StorageIsBilledOnIdleDays(t *testing.T) {
	inBubble(t, func(t *testing.T, store *embedded.Store) {
		fence := acquire(t, store, "kb", "handbook")
		for _, stored := range []storeapi.StoredBytes{{Day: 100, Bytes: 700}, {Day: 203, Bytes: 900}, {Day: 203, Bytes: 50}} {
			check(t, store.Append(t.Context(), fence, storeapi.Batch{Stored: &stored}))
		}

		keeper, period := New(Config{Store: store}), Period{201, 205}
		each, total, err := keeper.Report(t.Context(), "acme", period)
		check(t, err)
		for i, want := range []int64{700, 700, 50, 50, 50} {
			if each[i].StorageBytes != want {
				t.Errorf("day %d: %d bytes, want %d", each[i].From, each[i].StorageBytes, want)
			}
		}
		if total.StorageBytes != 50 || total.StorageByteDays != 1550 {
			t.Errorf("the total is %+v", total)
		}

		totals, err := keeper.Totals(t.Context(), []string{"acme", "unused"}, period)
		if err != nil || len(totals) != 1 || totals[0].Tenant != "acme" || totals[0].StorageByteDays != 1550 {
			t.Errorf("by tenant: %+v, %v", totals, err)
		}
	})
}

func TestO5_APeriodIsAnyRangeOfPastDays(t *testing.T) {
	now := time.Date(2026, 12, 10, 23, 59, 0, 0, time.UTC)
	const invalid = ""
	for _, c := range []struct {
		days             int32
		start, end, want string
	}{
		{want: "2026-11-11/2026-12-10"},
		{days: 2, end: "2024-03-01", want: "2024-02-29/2024-03-01"},
		{start: "2026-12-10", want: "2026-12-10/2026-12-10"},
		{start: "2026-12-01", end: "2026-12-31", want: "2026-12-01/2026-12-10"},
		{start: "2020-01-01", end: "2021-02-03", want: "2020-01-01/2021-02-03"},
		{start: "2020-01-01", end: "2021-02-04", want: invalid},
		{start: "2026-12-11", want: invalid},
		{start: "2026-02-30", want: invalid},
		{end: "yesterday", want: invalid},
		{end: "0026-12-01", want: invalid},
		{days: 3, start: "2026-12-01", want: invalid},
	} {
		got, err := PeriodOf(&v1.GetDailyUsageRequest{Days: c.days, StartDate: c.start, EndDate: c.end}, now)
		if c.want == invalid && !apierror.Is(err, apierror.ReasonPeriodInvalid) ||
			c.want != invalid && got.String() != c.want {
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}

func TestO5_CSVKeepsTenantIDsAsText(t *testing.T) {
	ids := []string{"007", "1e5", "1-2", "mar-1", "true", "all", ""}
	var list []Figures
	for _, id := range ids {
		meters := map[storeapi.Meter]int64{
			storeapi.MeterTranscribedMillis: 119_999,
			storeapi.MeterOwnLLMOutput:      1 << 40,
		}
		list = append(list, Figures{Tenant: id, From: 20_000, To: 20_001, Meters: meters})
	}

	rows, err := csv.NewReader(strings.NewReader(CSVHeader() + CSVLines(Encode(list...)))).ReadAll()
	if err != nil || len(rows) != 1+len(ids) {
		t.Fatal(rows, err)
	}

	for i, id := range ids {
		want := map[string]string{
			"tenant":                "tenants/" + id,
			"date":                  "2024-10-04",
			"end_date":              "2024-10-05",
			"transcribed_minutes":   "1.99",
			"own_llm_output_tokens": "1099511627776",
		}
		if id == "" {
			want["tenant"] = "all"
		}

		for column, name := range rows[0] {
			if got := rows[i+1][column]; got != cmp.Or(want[name], "0") {
				t.Errorf("%s of tenant %q is %q", name, id, got)
			}
		}
	}
}

// A column that showed another field would be billed at the wrong price.
func TestO5_EachCSVColumnIsTheFieldOfItsName(t *testing.T) {
	for _, column := range csvColumns() {
		f := &v1.UsageFigures{}
		field := f.ProtoReflect().Descriptor().Fields().ByName(protoreflect.Name(column.name))
		if field == nil {
			t.Fatalf("there is no field %s", column.name)
		}
		if field.Kind() != protoreflect.Int64Kind {
			continue
		}

		f.ProtoReflect().Set(field, protoreflect.ValueOfInt64(7))
		if got := column.value(f); got != "7" {
			t.Errorf("%s is %s", column.name, got)
		}
	}
}
