package tenantgrain

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/journal"
)

// outbox is what one webhook is yet to be told. The journals have the events, so that what is
// kept here is how far they were told: a few numbers, as counters of the tenant.
//
//	webhook/{id}                 the address takes nothing: since when, rounds in a row
//	webhook/{id}/{feed}          a journal has more to tell: from a moment on, after this revision
//	webhook/{id}/{feed}/{seq}    one event was refused while others were taken: when it is next tried, tries
//
// A journal that was told to its end has none, and an address that takes nothing gets no more
// of them than there are knowledge bases in which something happened.
type outbox struct {
	feeds   map[string]*feed
	late    map[letterAt]*late
	failing time.Time // since when the address has taken nothing; zero: it takes what it gets
	misses  int       // rounds in a row in which it did not
	next    time.Time // when it is tried again
	busy    bool      // a round is under way
	turn    int64     // rounds so far
	log     *deliveryLog
}

// feed is how far a journal was told.
type feed struct {
	open  bool
	start int64 // all from here on to after was told, or was not to be
	after int64
	since time.Time // if set: from the first event of then on, unless after is before it
	told  int64     // the last event that the knowledge base reported
	turn  int64     // the round that read it last
	wait  time.Time // it could not be read: not before
	moved bool      // somebody wants what was before, during a round
}

// late is an event that was refused while others were taken.
type late struct {
	tries int
	due   time.Time
}

const (
	// endpointPatience is how long an address may take nothing before its webhook is disabled.
	endpointPatience = 5 * 24 * time.Hour
	mostLate         = 200 // events of one webhook; above it the journals wait, too
	latePerRound     = 16
	feedsPerRound    = 8
	feedAgain        = 5 * time.Second
)

// endpointPauses are the pauses of an address that takes nothing; the last one is repeated.
var endpointPauses = []time.Duration{5 * time.Second, 30 * time.Second, 2 * time.Minute, 10 * time.Minute, 30 * time.Minute, time.Hour}

// latePauses are those of one event: after the last it is given up, three days after the first try.
var latePauses = []time.Duration{5 * time.Second, time.Minute, 5 * time.Minute, 30 * time.Minute, 2 * time.Hour, 6 * time.Hour, 12 * time.Hour, 24 * time.Hour, 24 * time.Hour}

const outboxPrefix = "webhook/"

func newOutbox() *outbox {
	return &outbox{feeds: make(map[string]*feed), late: make(map[letterAt]*late)}
}

// outboxesOf reads what counters say, by the webhooks' ids.
func outboxesOf(counters []journal.Counter) map[string]*outbox {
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
			o.failing, o.misses = unix(c.Epoch), int(c.Value)
		case 2:
			o.feeds[part[1]] = &feed{open: true, start: c.Value, after: c.Value, since: unix(c.Epoch)}
		case 3:
			if seq, err := strconv.ParseInt(part[2], 10, 64); err == nil {
				o.late[letterAt{part[1], seq}] = &late{tries: int(c.Value), due: unix(c.Epoch)}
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

func endpointCounter(id string, o *outbox) journal.Counter {
	return journal.Counter{Name: outboxPrefix + id, Epoch: seconds(o.failing), Value: int64(o.misses)}
}

func feedCounter(id, name string, f *feed) journal.Counter {
	return journal.Counter{Name: outboxPrefix + id + "/" + name, Epoch: seconds(f.since), Value: f.after}
}

func lateCounter(id string, at letterAt, l *late) journal.Counter {
	return journal.Counter{Name: lateName(id, at), Epoch: seconds(l.due), Value: int64(l.tries)}
}

func lateName(id string, at letterAt) string {
	return outboxPrefix + id + "/" + at.feed + "/" + strconv.FormatInt(at.seq, 10)
}

// names are those of all counters.
func (o *outbox) names(id string) []string {
	all := []string{outboxPrefix + id}
	for name := range o.feeds {
		all = append(all, outboxPrefix+id+"/"+name)
	}
	for at := range o.late {
		all = append(all, lateName(id, at))
	}
	return all
}

// change takes in that somebody has changed the webhook, and gives the names of counters that
// go. A disabled one is told nothing of what has happened so far; since when its address took
// nothing stays to be seen. Else the address is tried at once: it may be another.
func (o *outbox) change(id string, disabled bool) (gone []string) {
	if disabled {
		gone = o.names(id)[1:]
		clear(o.feeds)
		clear(o.late)
		return gone
	}
	if !o.failing.IsZero() {
		gone = []string{outboxPrefix + id}
	}
	o.failing, o.misses, o.next = time.Time{}, 0, time.Time{}
	return gone
}

// forget ends what is to be told of a knowledge base, and gives the names of its counters.
func (o *outbox) forget(id, name string) []string {
	var gone []string
	if o.feeds[name] != nil {
		delete(o.feeds, name)
		gone = append(gone, outboxPrefix+id+"/"+name)
	}
	for at := range o.late {
		if at.feed == name {
			delete(o.late, at)
			gone = append(gone, lateName(id, at))
		}
	}
	return gone
}

// hear notes that a journal has something to tell from an event on. It reports whether that
// has to be stored. recalled: an earlier activation of the knowledge base noted it, and what
// has happened since may not have been reported.
func (o *outbox) hear(name string, first int64, recalled bool) bool {
	f := o.feeds[name]
	if f == nil {
		o.feeds[name] = &feed{open: true, start: first - 1, after: first - 1, told: first}
		return true
	}
	f.told = max(f.told, first)
	switch {
	case first <= f.start && f.since.IsZero():
		f.start, f.after, f.moved = first-1, first-1, true
	case f.open, first <= f.after && !recalled:
		return false // it will be read to its end, or was
	case first > f.after:
		f.after = first - 1
	}
	f.open = true
	return true
}

// rewind has everything told again from a moment on.
func (o *outbox) rewind(name string, since time.Time) {
	f := o.feeds[name]
	if f == nil || !f.open {
		f = &feed{after: math.MaxInt64}
		o.feeds[name] = f
	}
	if f.since.IsZero() || since.Before(f.since) {
		f.since = since
	}
	f.open, f.moved, f.start = true, true, 0
}

// due is when there is something to do; zero: never.
func (o *outbox) due() time.Time {
	var at time.Time
	for _, l := range o.late {
		at = earliest(at, l.due)
	}
	if len(o.late) < mostLate {
		for _, f := range o.feeds {
			if f.open {
				at = earliest(at, cmp.Or(f.wait, time.Unix(1, 0)))
			}
		}
	}
	if !at.IsZero() && at.Before(o.next) {
		return o.next
	}
	return at
}

// earliest is the earlier of two times, of which the zero one is none.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// dueLate are events whose time has come, those first that wait longest. An address that takes
// nothing is tried with one of them.
func (o *outbox) dueLate(now time.Time) []letterAt {
	all := slices.SortedFunc(maps.Keys(o.late), func(a, b letterAt) int {
		return cmp.Or(o.late[a].due.Compare(o.late[b].due), cmp.Compare(a.feed, b.feed), cmp.Compare(a.seq, b.seq))
	})
	most := latePerRound
	if !o.failing.IsZero() {
		most = 1
	}
	all = slices.DeleteFunc(all, func(at letterAt) bool { return o.late[at].due.After(now) })
	return all[:min(len(all), most)]
}

// dueFeeds are the journals whose turn it is.
func (o *outbox) dueFeeds(now time.Time) []string {
	if len(o.late) >= mostLate {
		return nil
	}
	all := slices.DeleteFunc(slices.Sorted(maps.Keys(o.feeds)), func(name string) bool {
		return !o.feeds[name].open || o.feeds[name].wait.After(now)
	})
	slices.SortStableFunc(all, func(a, b string) int { return cmp.Compare(o.feeds[a].turn, o.feeds[b].turn) })
	most := feedsPerRound
	if !o.failing.IsZero() {
		most = 1
	}
	return all[:min(len(all), most)]
}

// pause is the n-th of a list, the last one for all behind it, and up to a fifth more by chance.
func pause(list []time.Duration, n int, chance float64) time.Duration {
	p := list[min(n, len(list)-1)]
	return p + time.Duration(chance*float64(p)/5)
}
