package actors

import (
	"time"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// tally notes what a decision adds to the sums by which people report and bill. They are in its
// commit. was is the filling of the knowledge base before it.
func (g *kbGrain) tally(w *write, was kb.Filling) {
	add := func(at time.Time, u journal.Usage) {
		w.usage = journal.AddUsage(w.usage, journal.DayUsage{Day: journal.DayOf(at), Usage: u})
	}
	for _, e := range w.effects {
		at := w.events[0].Time // all have the same
		switch ev := e.event.(type) {
		case *kb.Created:
			add(at, journal.Usage{KnowledgeBases: 1})
		case *kb.FeedbackGiven:
			if ev.At.IsZero() { // else it was counted where it was given
				add(at, journal.Usage{Ratings: 1, RatingSum: int64(ev.Rating)})
			}
		case *kb.DocumentIndexed:
			if e.after != nil && !e.after.Renewed {
				add(at, journal.Usage{Documents: 1, DocumentMillis: max(0, at.Sub(e.after.VersionAt).Milliseconds())})
			}
		}
	}
	is := g.kb.Filling()
	if was.Began.IsZero() && !is.Began.IsZero() {
		add(is.Began, journal.Usage{Begun: 1})
	}
	if !was.Over() && is.Over() { // of the day on which it began, so that the share of a day has an end
		w.filled = is.Ended.Sub(is.Began)
		add(is.Began, journal.Usage{Filled: 1, FillMillis: w.filled.Milliseconds()})
	}
}
