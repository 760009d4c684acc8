package webhook

import (
	"maps"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
)

// fixture is an outbox of the webhook "w", with a clock and the counters that a grain would commit.
type fixture struct {
	*outbox
	now      time.Time
	counters map[string]storeapi.Counter
}

// newFixture returns an outbox whose feed "docs" has events from revision 10 on.
func newFixture() *fixture {
	f := &fixture{
		outbox:   newOutbox(),
		now:      time.Unix(1_800_000_000, 0).UTC(),
		counters: make(map[string]storeapi.Counter),
	}
	f.notify("docs", 10, 10)
	f.commit([]storeapi.Counter{feedCounter("w", "docs", f.feeds["docs"])}, nil)
	return f
}

func (f *fixture) commit(set []storeapi.Counter, clear []string) {
	for _, name := range clear {
		delete(f.counters, name)
	}
	for _, c := range set {
		f.counters[c.Name] = c
	}
}

// restart replaces the outbox by the one that the next activation loads.
func (f *fixture) restart() {
	f.outbox = loadOutboxes(slices.Collect(maps.Values(f.counters)))["w"]
}

// send settles a batch that read "docs" to its end at revision last, and in which the endpoint
// rejected the given revisions. It returns the reason to disable the webhook.
func (f *fixture) send(last int64, rejected ...int64) string {
	progress := &feedProgress{name: "docs", after: last, end: true}
	for _, seq := range rejected {
		progress.rejected = append(progress.rejected, eventRef{"docs", seq})
		progress.beforeRejection = rejected[0] - 1
	}
	b := &batch{hook: tenant.Webhook{ID: "w"}, feeds: []*feedProgress{progress}}
	b.accepted.Store(int32(last-f.feeds["docs"].after) - int32(len(rejected)))
	return f.finish(b)
}

func (f *fixture) finish(b *batch) string {
	set, clear, disable := f.settle(b, f.now, func() float64 { return 0 })
	f.commit(set, clear)
	return disable
}

func (f *fixture) wantCounters(t *testing.T, want ...string) {
	t.Helper()
	if got := slices.Sorted(maps.Keys(f.counters)); !slices.Equal(got, want) {
		t.Fatalf("counters %q, want %q", got, want)
	}
}

// C1: events reach a webhook across a restart, and an idle webhook stores nothing.
func TestADeliveredFeedLeavesNoCounter(t *testing.T) {
	f := newFixture()
	f.restart()
	if got := f.dueFeeds(f.now); !slices.Equal(got, []string{"docs"}) || f.feeds["docs"].after != 9 {
		t.Fatalf("due feeds %q, cursor %d", got, f.feeds["docs"].after)
	}
	f.send(12)
	f.wantCounters(t)
	if !f.due().IsZero() || f.notify("docs", 11, 12) {
		t.Error("delivered events are due again")
	}
}

func TestAnEventReportedDuringABatchStaysDue(t *testing.T) {
	f := newFixture()
	f.notify("docs", 11, 13)
	f.send(12)
	f.wantCounters(t, "webhook/w/docs")
	if f.restart(); f.due().IsZero() || f.feeds["docs"].after != 12 {
		t.Errorf("due %v, cursor %d", f.due(), f.feeds["docs"].after)
	}
}

func TestAFailingEndpointKeepsItsBacklogAndBacksOff(t *testing.T) {
	f := newFixture()
	since := f.now
	for _, want := range []time.Duration{5 * time.Second, 30 * time.Second, 2 * time.Minute} {
		if reason := f.send(11, 10, 11); reason != "" || f.due().Sub(f.now) != want {
			t.Fatalf("disabled %q, due in %v, want %v", reason, f.due().Sub(f.now), want)
		}
		f.now = f.due()
		f.restart()
	}
	f.wantCounters(t, "webhook/w", "webhook/w/docs")
	if f.feeds["docs"].after != 9 || !f.failingSince.Equal(since) {
		t.Fatalf("cursor %d, failing since %v", f.feeds["docs"].after, f.failingSince)
	}
	f.now = since.Add(disableAfter)
	if reason := f.send(11, 10, 11); reason != tenant.WebhookFailing {
		t.Errorf("disabled %q after %v", reason, disableAfter)
	}
}

func TestARejectedEventIsRetriedAloneAndThenGivenUp(t *testing.T) {
	f := newFixture()
	first := f.now
	f.send(12, 11)
	f.wantCounters(t, "webhook/w/docs/11")
	attempts := 1
	for ; len(f.counters) > 0 && attempts < 100; attempts++ {
		f.restart()
		if early := f.dueRetries(f.due().Add(-time.Second)); len(early) > 0 {
			t.Fatalf("%v is retried early", early)
		}
		f.now = f.due()
		f.finish(&batch{
			hook:    tenant.Webhook{ID: "w"},
			retries: []*retryProgress{{at: f.dueRetries(f.now)[0], rejected: true}},
		})
	}
	if took := f.now.Sub(first).Round(24 * time.Hour); attempts != 10 || took != 72*time.Hour {
		t.Errorf("given up after %d attempts in %v", attempts, took)
	}
}

func TestARewindSurvivesTheBatchInFlight(t *testing.T) {
	f := newFixture()
	since := f.now.Add(-time.Hour)
	f.rewind("docs", since)
	f.send(12)
	if feed := f.feeds["docs"]; !feed.open || !feed.since.Equal(since) {
		t.Errorf("feed %+v", feed)
	}
}
