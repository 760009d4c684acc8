package kb

import (
	"slices"
	"time"
)

// SiteRun is one comparison of a site with the knowledge base.
type SiteRun struct {
	Number int64     `json:"number"`
	Begun  time.Time `json:"begun"`
	Ended  time.Time `json:"ended,omitzero"`
	All    bool      `json:"all,omitempty"` // asks for pages too that the site says are unchanged
	SiteRunRequest
	New     int `json:"new,omitempty"`
	Changed int `json:"changed,omitempty"`
	Moved   int `json:"moved,omitempty"`
	Gone    int `json:"gone,omitempty"`
	SiteResult
}

// SiteRunRequest is how a run is to be done.
type SiteRunRequest struct {
	Force bool   `json:"force,omitempty"` // delete documents also when none would stay
	By    string `json:"by,omitempty"`    // who asked; "": the schedule
}

// SiteResult is what a run tells at its end. What it added, changed and deleted is known
// from the events of documents, also if the run was cut off and begun anew.
type SiteResult struct {
	Unchanged int            `json:"unchanged,omitempty"`
	Failed    int            `json:"failed,omitempty"`
	Forbidden int            `json:"forbidden,omitempty"` // by robots.txt
	Error     *DocumentError `json:"error,omitempty"`     // why it did not do all
	Notes     []string       `json:"notes,omitempty"`
	Failures  []PageFailure  `json:"failures,omitempty"` // the first ones
}

// PageFailure is why a page was not fetched or added.
type PageFailure struct {
	Address string `json:"address"`
	Reason  string `json:"reason"`
	Message string `json:"message,omitempty"`
}

// ReasonSiteEmpty is a run that would have deleted all that the site brought.
const ReasonSiteEmpty = "SITE_EMPTY"

// Last is the newest run, nil when there was none.
func (s *Site) Last() *SiteRun {
	if len(s.Runs) == 0 {
		return nil
	}
	return s.Runs[len(s.Runs)-1]
}

// Running is the run under way, nil when there is none.
func (s *Site) Running() *SiteRun {
	if r := s.Last(); r != nil && r.Ended.IsZero() {
		return r
	}
	return nil
}

// Next is when the schedule begins a run; the zero time: it does not, or one is under way.
func (s *Site) Next() time.Time {
	switch last := s.Last(); {
	case s.Every == 0 || s.Paused || s.Running() != nil:
		return time.Time{}
	case last == nil:
		return s.Created
	default:
		return last.Begun.Add(s.Every)
	}
}

// NextSiteRun is when the schedule of any site begins a run; the zero time: never.
func (k *KB) NextSiteRun() (next time.Time) {
	for _, s := range k.sites {
		if at := s.Next(); !at.IsZero() && (next.IsZero() || at.Before(next)) {
			next = at
		}
	}
	return next
}

// SiteRunning reports whether a run of any site is under way.
func (k *KB) SiteRunning() bool {
	return slices.ContainsFunc(k.sites, func(s *Site) bool { return s.Running() != nil })
}

// BeginSiteRun decides to begin a run; nothing if one is under way that does what is asked.
// What people ask for looks at each page; the schedule does so once in a while.
func (k *KB) BeginSiteRun(id string, r SiteRunRequest, now time.Time) ([]Event, error) {
	s, err := k.FindSite(id)
	if err != nil {
		return nil, err
	}
	if run := s.Running(); run != nil {
		if r.Force && !run.Force {
			return nil, Errorf(CodeFailedPrecondition, ReasonSiteRunning, "run %d of site %q is already in progress without force; wait for it to finish", run.Number, id).
				With("site", id)
		}
		return nil, nil
	}
	all := r.By != "" || now.Sub(s.Fetched) >= allPagesEvery
	e := &SiteRunBegun{Site: id, Run: 1, All: all, SiteRunRequest: r}
	if last := s.Last(); last != nil {
		e.Run = last.Number + 1
	}
	return []Event{e}, nil
}

// DueSiteRuns decides the runs that the schedules want now.
func (k *KB) DueSiteRuns(now time.Time) (events []Event) {
	if k.phase != PhaseActive {
		return nil
	}
	for _, s := range k.sites {
		if at := s.Next(); at.IsZero() || at.After(now) {
			continue
		}
		if begun, err := k.BeginSiteRun(s.ID, SiteRunRequest{}, now); err == nil {
			events = append(events, begun...)
		}
	}
	return events
}

// EndSiteRun decides what a run comes to: the documents of pages that are gone are deleted,
// unless none would stay of several that were there before. gone are ids of documents. r.Unchanged counts the pages
// that are as they should be: what the run brought, also before it was cut off, is taken off.
func (k *KB) EndSiteRun(id string, run int64, gone []string, r SiteResult) ([]Event, error) {
	s := k.Site(id)
	if k.phase != PhaseActive || s == nil || s.Running() == nil || s.Running().Number != run {
		return nil, ErrStale
	}
	var events []Event
	stay, going := false, make(map[string]bool, len(gone))
	for _, id := range gone {
		going[id] = true
	}
	for d := range k.documentsOf(id) {
		if going[d.ID] {
			events = append(events, &DocumentDeleteRequested{ID: d.ID, By: s.Running().By, Site: id})
		} else if d.Created.Before(s.Running().Begun) {
			stay = true
		}
	}
	if len(events) > 1 && !stay && !s.Running().Force {
		events = nil
		r.Error = &DocumentError{Reason: ReasonSiteEmpty, Stage: "list",
			Message: "the sync would delete all of the site's documents, so none were deleted; run it with force if the pages are permanently gone"}
	}
	r.Unchanged = max(0, r.Unchanged-s.Running().New-s.Running().Changed)
	return append(events, &SiteRunEnded{Site: id, Run: run, SiteResult: r}), nil
}

// MoveSitePage decides that a document of a site follows its page to another address, which
// no document has; name "" keeps the one that it has.
func (k *KB) MoveSitePage(site string, run int64, id, address, name string) ([]Event, error) {
	if err := k.checkSiteRun(site, run); err != nil {
		return nil, err
	}
	r := UpdateRequest{ID: id, Paths: []string{"origin"}, Description: Description{Origin: address, Name: name}}
	if name != "" {
		r.Paths = append(r.Paths, "display_name")
	}
	events, err := k.UpdateDocument(r)
	for _, e := range events {
		e.(*DocumentUpdated).Site = site
	}
	return events, err
}

// checkSiteRun refuses what comes from a run that is over.
func (k *KB) checkSiteRun(site string, run int64) error {
	if s := k.Site(site); site != "" && (s == nil || s.Running() == nil || s.Running().Number != run) {
		return Errorf(CodeAborted, ReasonSiteNotFound, "run %d of site %q has ended", run, site).With("site", site)
	}
	return nil
}
