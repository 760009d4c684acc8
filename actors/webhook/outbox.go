package webhook

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// An outbox tracks what one webhook has yet to receive. The events are in the journals, so the outbox
// holds only cursors, which are stored as counters of the tenant:
//
//	name                       exists while                 epoch            value
//	webhook/{id}               the endpoint is failing      failing since    failed batches
//	webhook/{id}/{feed}        a journal has unsent events  replay from      last revision sent
//	webhook/{id}/{feed}/{seq}  one event awaits a retry     next attempt     attempts
//
// A fully delivered journal has no counter. An endpoint that is down therefore costs at most one counter
// for each knowledge base with new events.
type outbox struct {
	feeds        map[string]*feed
	retries      map[eventRef]*retry
	failingSince time.Time // since when the endpoint has accepted nothing; zero if healthy
	failures     int       // consecutive failed batches
	next         time.Time // end of the endpoint's backoff
	busy         bool      // a batch is in flight
	batches      int64     // batches started so far
	log          *deliveryLog
}

// A feed is a webhook's cursor in one journal.
type feed struct {
	open      bool
	start     int64 // the events in (start, after] were delivered or filtered out
	after     int64
	since     time.Time // if set, replay from this time, unless after is earlier
	reported  int64     // highest revision that was reported since the last batch began
	lastBatch int64     // the batch that read the feed last
	notBefore time.Time // after a failed read: do not read before this time
	rewound   bool      // the cursor was rewound during a batch
}

// A retry is an event that the endpoint rejected while it accepted others.
type retry struct {
	attempts int
	due      time.Time
}

const (
	// disableAfter is how long an endpoint may fail before its webhook is disabled.
	disableAfter    = 5 * 24 * time.Hour
	maxRetries      = 200 // per webhook; at this many retries the feeds pause
	retriesPerBatch = 16
	feedsPerBatch   = 8
	readRetryDelay  = 5 * time.Second
)

// endpointBackoff is the backoff schedule of a failing endpoint. The last delay repeats.
var endpointBackoff = []time.Duration{
	5 * time.Second,
	30 * time.Second,
	2 * time.Minute,
	10 * time.Minute,
	30 * time.Minute,
	time.Hour,
}

// retryBackoff is the backoff schedule of one event. The event is given up after the last delay, three
// days after its first attempt.
var retryBackoff = []time.Duration{
	5 * time.Second,
	time.Minute,
	5 * time.Minute,
	30 * time.Minute,
	2 * time.Hour,
	6 * time.Hour,
	12 * time.Hour,
	24 * time.Hour,
	24 * time.Hour,
}

const outboxPrefix = "webhook/"

func newOutbox() *outbox {
	return &outbox{feeds: make(map[string]*feed), retries: make(map[eventRef]*retry)}
}

// loadOutboxes restores the outboxes from the tenant's counters, by webhook ID.
func loadOutboxes(counters []storeapi.Counter) map[string]*outbox {
	all := make(map[string]*outbox)
	for _, c := range counters {
		name, ok := strings.CutPrefix(c.Name, outboxPrefix)
		if !ok {
			continue
		}
		part := strings.Split(name, "/")
		o := all[part[0]]
		if o == nil {
			o = newOutbox()
			all[part[0]] = o
		}
		switch len(part) {
		case 1:
			o.failingSince, o.failures = unix(c.Epoch), int(c.Value)
		case 2:
			o.feeds[part[1]] = &feed{open: true, start: c.Value, after: c.Value, since: unix(c.Epoch)}
		case 3:
			if seq, err := strconv.ParseInt(part[2], 10, 64); err == nil {
				o.retries[eventRef{part[1], seq}] = &retry{attempts: int(c.Value), due: unix(c.Epoch)}
			}
		}
	}
	return all
}

func unix(seconds int64) time.Time {
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(seconds, 0).UTC()
}

func seconds(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.Unix()
}

func endpointCounter(id string, o *outbox) storeapi.Counter {
	return storeapi.Counter{Name: outboxPrefix + id, Epoch: seconds(o.failingSince), Value: int64(o.failures)}
}

func feedCounter(id, name string, f *feed) storeapi.Counter {
	return storeapi.Counter{Name: outboxPrefix + id + "/" + name, Epoch: seconds(f.since), Value: f.after}
}

func retryCounter(id string, at eventRef, r *retry) storeapi.Counter {
	return storeapi.Counter{Name: retryName(id, at), Epoch: seconds(r.due), Value: int64(r.attempts)}
}

func retryName(id string, at eventRef) string {
	return outboxPrefix + id + "/" + at.feed + "/" + strconv.FormatInt(at.seq, 10)
}

// counterNames returns the names of all counters of the outbox, the endpoint's first.
func (o *outbox) counterNames(id string) []string {
	all := []string{outboxPrefix + id}
	for name := range o.feeds {
		all = append(all, outboxPrefix+id+"/"+name)
	}
	for at := range o.retries {
		all = append(all, retryName(id, at))
	}
	return all
}

// reconfigure applies a change of the webhook and returns the counters to delete. Disabling drops the
// backlog but keeps the failure time, which the API shows. Any other change ends the backoff, because the
// URL may be new.
func (o *outbox) reconfigure(id string, disabled bool) (gone []string) {
	if disabled {
		gone = o.counterNames(id)[1:]
		clear(o.feeds)
		clear(o.retries)
		return gone
	}
	if !o.failingSince.IsZero() {
		gone = []string{outboxPrefix + id}
	}
	o.failingSince, o.failures, o.next = time.Time{}, 0, time.Time{}
	return gone
}

// forget drops the backlog of a knowledge base and returns the counters to delete.
func (o *outbox) forget(id, name string) []string {
	var gone []string
	if o.feeds[name] != nil {
		delete(o.feeds, name)
		gone = append(gone, outboxPrefix+id+"/"+name)
	}
	for at := range o.retries {
		if at.feed == name {
			delete(o.retries, at)
			gone = append(gone, retryName(id, at))
		}
	}
	return gone
}

// notify records that a journal has events between the revisions first and last, and reports whether the
// cursor must be committed. A batch may have read some of them already.
func (o *outbox) notify(name string, first, last int64) bool {
	f := o.feeds[name]
	if f == nil {
		o.feeds[name] = &feed{open: true, start: first - 1, after: first - 1, reported: last}
		return true
	}
	f.reported = max(f.reported, last)
	switch {
	case first <= f.start && f.since.IsZero():
		f.start, f.after, f.rewound = first-1, first-1, true
	case f.open, last <= f.after:
		return false // the feed will be read to its end, or already was
	case first > f.after:
		f.after = first - 1
	}
	f.open = true
	return true
}

// rewind schedules a replay of a journal from a point in time.
func (o *outbox) rewind(name string, since time.Time) {
	f := o.feeds[name]
	if f == nil || !f.open {
		f = &feed{after: math.MaxInt64}
		o.feeds[name] = f
	}
	if f.since.IsZero() || since.Before(f.since) {
		f.since = since
	}
	f.open, f.rewound, f.start = true, true, 0
}

// due returns when the next batch is due, or the zero time if there is nothing to send.
func (o *outbox) due() time.Time {
	var at time.Time
	for _, r := range o.retries {
		at = kb.Earliest(at, r.due)
	}
	if len(o.retries) < maxRetries {
		for _, f := range o.feeds {
			if f.open {
				at = kb.Earliest(at, cmp.Or(f.notBefore, time.Unix(1, 0)))
			}
		}
	}
	if !at.IsZero() && at.Before(o.next) {
		return o.next
	}
	return at
}

// dueRetries returns the retries that are due, oldest first. A failing endpoint is probed with only one.
func (o *outbox) dueRetries(now time.Time) []eventRef {
	all := slices.SortedFunc(maps.Keys(o.retries), func(a, b eventRef) int {
		return cmp.Or(
			o.retries[a].due.Compare(o.retries[b].due),
			cmp.Compare(a.feed, b.feed),
			cmp.Compare(a.seq, b.seq),
		)
	})
	limit := retriesPerBatch
	if !o.failingSince.IsZero() {
		limit = 1
	}
	all = slices.DeleteFunc(all, func(at eventRef) bool { return o.retries[at].due.After(now) })
	return all[:min(len(all), limit)]
}

// dueFeeds returns the feeds of the next batch, least recently read first.
func (o *outbox) dueFeeds(now time.Time) []string {
	if len(o.retries) >= maxRetries {
		return nil
	}
	all := slices.DeleteFunc(slices.Sorted(maps.Keys(o.feeds)), func(name string) bool {
		return !o.feeds[name].open || o.feeds[name].notBefore.After(now)
	})
	slices.SortStableFunc(all, func(a, b string) int { return cmp.Compare(o.feeds[a].lastBatch, o.feeds[b].lastBatch) })
	limit := feedsPerBatch
	if !o.failingSince.IsZero() {
		limit = 1
	}
	return all[:min(len(all), limit)]
}

// backoff returns the nth delay of a schedule, or its last, plus up to 20% of jitter.
func backoff(list []time.Duration, n int, jitter float64) time.Duration {
	p := list[min(n, len(list)-1)]
	return p + time.Duration(jitter*float64(p)/5)
}
