package kbgrain

import (
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// tally notes what a decision adds to the sums by which people report and bill. They are in its
// commit. was is the filling of the knowledge base before it.
func (g *kbGrain) tally(w *grain.Write, was kb.Filling) {
	add := func(at time.Time, u journal.Usage) {
		w.Usage = journal.AddUsage(w.Usage, journal.DayUsage{Day: journal.DayOf(at), Usage: u})
	}
	for _, e := range w.Effects {
		at := w.Events[0].Time // all have the same
		switch ev := e.Event.(type) {
		case *kb.Created:
			add(at, journal.Usage{KnowledgeBases: 1})
		case *kb.FeedbackGiven:
			if ev.At.IsZero() { // else it was counted where it was given
				add(at, journal.Usage{Ratings: 1, RatingSum: int64(ev.Rating)})
			}
		case *kb.DocumentIndexed:
			if e.After != nil && !e.After.Renewed {
				add(at, journal.Usage{Documents: 1, DocumentMillis: max(0, at.Sub(e.After.VersionAt).Milliseconds())})
			}
		}
	}
	is := g.kb.Filling()
	if was.Began.IsZero() && !is.Began.IsZero() {
		add(is.Began, journal.Usage{Begun: 1})
	}
	if !was.Over() && is.Over() { // of the day on which it began, so that the share of a day has an end
		w.InitialLoad = is.Ended.Sub(is.Began)
		add(is.Began, journal.Usage{Filled: 1, FillMillis: w.InitialLoad.Milliseconds()})
	}
}
