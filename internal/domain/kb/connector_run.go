package kb

import (
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

// ConnectorRun is one sync of a connector.
type ConnectorRun struct {
	Number int64     `json:"number"`
	Begun  time.Time `json:"begun"`
	Ended  time.Time `json:"ended,omitzero"`
	All    bool      `json:"all,omitempty"` // also fetches pages that the site reports as unchanged
	RunRequest
	New           int `json:"new,omitempty"`
	Changed       int `json:"changed,omitempty"`
	Moved         int `json:"moved,omitempty"`
	Gone          int `json:"gone,omitempty"`
	AccessChanged int `json:"access_changed,omitempty"`
	RunResult
}

// RunRequest holds the options of a run.
type RunRequest struct {
	Force bool   `json:"force,omitempty"` // delete documents even if that is a mass loss; see [IsMassLoss]
	By    string `json:"by,omitempty"`    // who requested it; "" for a scheduled run
}

// RunResult is the final report of a run. The added, changed and deleted counts come from
// document events instead, so they survive an interrupted run.
type RunResult struct {
	Unchanged int            `json:"unchanged,omitempty"`
	Failed    int            `json:"failed,omitempty"`
	Forbidden int            `json:"forbidden,omitempty"` // by robots.txt
	Error     *DocumentError `json:"error,omitempty"`     // why the run is incomplete
	Notes     []string       `json:"notes,omitempty"`
	Failures  []PageFailure  `json:"failures,omitempty"` // the first ones

	Skipped     int  `json:"skipped,omitempty"`     // by patterns
	Incremental bool `json:"incremental,omitempty"` // only changes were listed
}

// PageFailure is why a page was not fetched or added.
type PageFailure struct {
	Address string `json:"address"`
	Reason  string `json:"reason"`
	Message string `json:"message,omitempty"`
}

// ReasonSiteEmpty marks a run that would have deleted or blanked most of the site's documents.
const ReasonSiteEmpty = "SITE_EMPTY"

// ReasonMassDeletion is [ReasonSiteEmpty] for the other types of connectors.
const ReasonMassDeletion = "CONNECTOR_MASS_DELETION"

// IsMassLoss reports whether a sync needs force to lose so many of its documents: all of several, or at
// least three that are more than half.
func IsMassLoss(lost, all int) bool { return lost > 1 && lost == all || lost >= 3 && 2*lost > all }

// MassLossError is the error of a run that was stopped from a mass loss. action is what it would have done.
func MassLossError(action string, lost, all int) *DocumentError {
	return &DocumentError{Reason: ReasonSiteEmpty, Stage: "list", Message: fmt.Sprintf(
		"the sync would %s %d of the site's %d documents, so they were kept; check the website, and sync with --force to confirm",
		action,
		lost,
		all,
	)}
}

// Last is the newest run, nil when there was none.
func (s *Connector) Last() *ConnectorRun {
	if len(s.Runs) == 0 {
		return nil
	}
	return s.Runs[len(s.Runs)-1]
}

// Running is the run in progress, nil when there is none.
func (s *Connector) Running() *ConnectorRun {
	if r := s.Last(); r != nil && r.Ended.IsZero() {
		return r
	}
	return nil
}

// Next returns the start of the next scheduled run. It is zero if none is scheduled or one is in progress.
func (s *Connector) Next() time.Time {
	switch last := s.Last(); {
	case s.Every == 0 || s.Paused || s.Running() != nil:
		return time.Time{}
	case last == nil:
		return s.Created
	case s.Checkpoint.NotBefore.After(last.Begun.Add(s.Every)):
		return s.Checkpoint.NotBefore
	default:
		return last.Begun.Add(s.Every)
	}
}

// NextRun is when the schedule of any site begins a run; zero means never.
func (cs *Connectors) NextRun() (next time.Time) {
	for _, s := range cs.list {
		next = Earliest(next, s.Next())
	}
	return next
}

// Running reports whether a run of any site is in progress.
func (cs *Connectors) Running() bool {
	return slices.ContainsFunc(cs.list, func(s *Connector) bool { return s.Running() != nil })
}

// Failed returns the ids of the connectors whose last finished run failed.
func (cs *Connectors) Failed() (ids []string) {
	for _, s := range cs.list {
		finished := s.Runs
		if s.Running() != nil {
			finished = finished[:len(finished)-1]
		}

		if len(finished) > 0 && finished[len(finished)-1].Error != nil {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// BeginSiteRun decides to start a run, unless an equivalent one is in progress. A manual run
// fetches every page; a scheduled run does so periodically.
func (cs *Connectors) BeginSiteRun(id string, r RunRequest, now time.Time) ([]Event, error) {
	s, err := cs.Find(id)
	if err != nil {
		return nil, err
	}
	if run := s.Running(); run != nil {
		if r.Force && !run.Force {
			return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonSiteRunning,
				"run %d of %q is already in progress without force; wait for it to finish", run.Number, id).
				With("site", id)
		}
		return nil, nil
	}
	all := r.By != "" || s.IsWebsite() && now.Sub(s.Fetched) >= fullSyncInterval
	e := &ConnectorRunBegun{Site: id, Run: 1, All: all, RunRequest: r}
	if last := s.Last(); last != nil {
		e.Run = last.Number + 1
	}
	return []Event{e}, nil
}

// DueRuns decides to start the scheduled runs that are due.
func (cs *Connectors) DueRuns(now time.Time) (events []Event) {
	if cs.owner.phase != PhaseActive {
		return nil
	}
	for _, s := range cs.list {
		if at := s.Next(); at.IsZero() || at.After(now) {
			continue
		}
		if begun, err := cs.BeginSiteRun(s.ID, RunRequest{}, now); err == nil {
			events = append(events, begun...)
		}
	}
	return events
}

// EndSiteRun decides the result of a run. It deletes the documents listed in gone, unless that
// is a mass loss of those from before the run. r.Unchanged is passed as the number of
// up-to-date pages; those that the run added or changed, even before an interruption, are
// subtracted.
func (cs *Connectors) EndSiteRun(id string, run int64, gone []string, r RunResult) ([]Event, error) {
	s := cs.Get(id)
	if cs.owner.phase != PhaseActive || s == nil || s.Running() == nil || s.Running().Number != run {
		return nil, ErrStale
	}
	var events []Event
	stay, going := 0, make(map[string]bool, len(gone))
	for _, id := range gone {
		going[id] = true
	}
	for d := range cs.documentsOf(id) {
		if going[d.ID] {
			events = append(events, &DocumentDeleteRequested{ID: d.ID, By: s.Running().By, Site: id})
		} else if d.Created.Before(s.Running().Begun) {
			stay++
		}
	}
	if lost := len(events); IsMassLoss(lost, lost+stay) && !s.Running().Force {
		events, r.Error = nil, s.massLossError(lost, lost+stay)
	}
	r.Unchanged = max(0, r.Unchanged-s.Running().New-s.Running().Changed)
	return append(events, &ConnectorRunEnded{Site: id, Run: run, RunResult: r}), nil
}

// MoveSitePage decides to move a site's document to a new URL, which must be unused. An empty name
// keeps the current one.
func (k *KB) MoveSitePage(site string, run int64, id, address, name string) ([]Event, error) {
	if err := k.Connectors.checkRun(site, run); err != nil {
		return nil, err
	}
	r := UpdateRequest{ID: id, Paths: []string{"origin"}, Description: Description{Origin: address, Name: name}}
	if name != "" {
		r.Paths = append(r.Paths, "display_name")
	}
	if r.Access = k.Access.keepFolderRules(nil, k.Document(id), AddRequest{Origin: address}); r.Access != nil {
		r.Paths = append(r.Paths, "access")
	}

	events, err := k.UpdateDocument(r)
	attributeToConnector(events, site)
	return events, err
}

// checkRun rejects a request from a run that has ended.
func (cs *Connectors) checkRun(site string, run int64) error {
	if s := cs.Get(site); site != "" && (s == nil || s.Running() == nil || s.Running().Number != run) {
		return apierror.Errorf(apierror.CodeAborted, apierror.ReasonSiteNotFound, "run %d of site %q has ended",
			run, site).With("site", site)
	}
	return nil
}

// BeginRun is [Connectors.BeginSiteRun] for a run that a caller requests.
func (cs *Connectors) BeginRun(id string, r RunRequest, incremental bool, now time.Time) ([]Event, error) {
	events, err := cs.BeginSiteRun(id, r, now)
	for _, e := range events {
		e.(*ConnectorRunBegun).All = !incremental
	}
	return events, err
}

// EndRun is [Connectors.EndSiteRun] with a checkpoint, which the last event carries, so that it is never stored
// before the deletions. If they are withheld, the documents are hidden, and the next run lists everything and finds
// them again.
func (cs *Connectors) EndRun(id string, run int64, gone []string, r RunResult, next *Checkpoint) ([]Event, error) {
	events, err := cs.EndSiteRun(id, run, gone, r)
	if err != nil || next == nil {
		return events, err
	}
	ended := events[len(events)-1].(*ConnectorRunEnded)
	if ended.Checkpoint = next; ended.Error != nil && ended.Error.Reason == ReasonMassDeletion {
		ended.Checkpoint = &Checkpoint{Permissions: next.Permissions}
		events = append(cs.hideWithheld(id, gone), events...)
	}
	return events, nil
}

// massLossError is the error of a run that was stopped from deleting most documents.
func (s *Connector) massLossError(lost, all int) *DocumentError {
	if s.IsWebsite() {
		return MassLossError("delete", lost, all)
	}
	return &DocumentError{Reason: ReasonMassDeletion, Stage: "list", Message: fmt.Sprintf(
		"the run would delete %d of the connector's %d documents, so they were kept and hidden; check the source, and run with --force to confirm",
		lost,
		all,
	)}
}
