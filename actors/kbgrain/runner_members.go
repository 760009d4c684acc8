package kbgrain

import (
	"errors"

	"github.com/google/uuid"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/internal/domain/kb"
)

// receiveMembers decides whether files of an archive become documents. The archive's run waits for the decision.
func (r *runner) receiveMembers(m *ingest.MembersReport) {
	events, err := r.kb.AddMembers(m.Doc, m.Version, m.Attempt, m.Members, func(q kb.AddRequest) kb.AddRequest {
		q.NewID, q.Limits, q.Now = uuid.Must(uuid.NewV7()).String(), r.settings.limits(), r.cfg.Now()
		q.Granted, q.Format = r.quota.available(), r.cfg.Format()
		return q
	})
	if short, ok := errors.AsType[*kb.AllotmentShortfall](err); ok {
		r.quota.request(short.More, func(err error) {
			switch c := r.children[m.Doc]; {
			case c == nil || c.run != m.RunID || r.Draining() || r.Err() != nil:
				r.reject(m)
			case err != nil:
				r.refuseMembers(m, err)
			default:
				r.receiveMembers(m)
			}
		})
		return
	}
	if err != nil {
		r.refuseMembers(m, err)
		return
	}
	r.discardMembers(m, events)
	if len(events) == 0 {
		m.Decided <- true
		return
	}
	r.host.record(events, func(err error) { m.Decided <- err == nil })
}

// refuseMembers stops the run, and fails the archive if the rules refused a member.
func (r *runner) refuseMembers(m *ingest.MembersReport, err error) {
	r.reject(m)
	if refusal, ok := errors.AsType[*kb.Error](err); ok {
		transient := refusal.Code == kb.CodeUnavailable || refusal.Reason == kb.ReasonBusy
		r.fail(&ingest.FailedReport{RunID: m.RunID, Wait: refusal.RetryAfter, Cause: err,
			Err: kb.DocumentError{Reason: refusal.Reason, Message: refusal.Message, Stage: "parse", Retryable: transient}})
	}
}

// discardMembers deletes the reported blobs that the events do not claim.
func (r *runner) discardMembers(m *ingest.MembersReport, events []kb.Event) {
	claimed := make(map[string]bool, len(events))
	for _, e := range events {
		if added, ok := e.(*kb.DocumentAdded); ok {
			claimed[added.Source.Blob] = true
		}
	}
	for _, member := range m.Members {
		if !claimed[member.Source.Blob] {
			r.collector.discard(member.Source.Blob)
		}
	}
}
