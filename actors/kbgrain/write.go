package kbgrain

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/tracing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// decision is the outcome of applying the rules to a write.
type decision struct {
	events []kb.Event
	reply  func() *nodev1.KnowledgeBaseReply // called after the events are applied
	after  func(send func())                 // follow-up step between the commit and the reply; may be nil
	record bool                              // store the reply under the idempotency key even if there are no events

	tombstones []storeapi.Event // replace the data of earlier events

	// Deciding has no effects, because the decision may yet be refused. These take place just before its commit.
	before  func()     // may be nil
	leading []kb.Event // of a connector's documents, which may be too many for one commit

	widensBySettings bool // a connector's settings may admit more readers, which no rule shows yet
	hasEffect        bool // the reply reports the effect of a change of rules; see awaitEffect
}

// warn adds a warning to the decision's reply.
func (d *decision) warn(format string, args ...any) {
	reply := d.reply
	d.reply = func() *nodev1.KnowledgeBaseReply {
		r := reply()
		r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
		return r
	}
}

func (d *decision) warnAll(warnings []string) {
	for _, warning := range warnings {
		d.warn("%s", warning)
	}
}

// decider applies the rules to a write. The tenant's settings are loaded when it runs. It may run more than
// once for a call.
type decider func(*kbGrain, *nodev1.KnowledgeBaseCall) (decision, error)

// decided makes the handler of a write. The write is applied once per idempotency key. If it changes nothing,
// it is a read, and needs the read lease like one.
func decided(decide decider) handler {
	return func(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
		g.ServeOnce(c, m.GetHeader(), func() string { return requestHash(m) }, func(c grain.Call) {
			g.write(c, m, decide)
		})
	}
}

// write waits for what a decision depends on, in this order: the tenant's files, its settings, its state, the
// target workspace, the limit of knowledge bases, the claim of a new name, and the index of a generation that is to
// serve. It then decides.
func (g *kbGrain) write(c grain.Call, m *nodev1.KnowledgeBaseCall, decide decider) {
	if ids := unresolvedFiles(m); len(ids) > 0 {
		g.resolveFiles(c, m, ids, func(m *nodev1.KnowledgeBaseCall) { g.write(c, m, decide) })
		return
	}
	w := g.ensureWork()
	w.settings.whenLoaded(grain.OrReply(c, func() {
		w.settings.recheckState(m, grain.OrReply(c, func() {
			g.checkWorkspace(c, targetWorkspace(m), func() {
				admitCreation(g, c, m, decide, func() {
					claimName(g, c, m, decide, func(decide decider) {
						w.rebuilder.prepareSwitch(m, grain.OrReply(c, func() { g.decideAndReply(c, m, decide, false) }))
					})
				})
			})
		}))
	}))
}

// decideAndReply decides a write and commits it. A refusal, or a decision without events, is only valid on a
// current state: without the read lease it is decided again, with verified set, after the store confirmed ownership.
func (g *kbGrain) decideAndReply(c grain.Call, m *nodev1.KnowledgeBaseCall, decide decider, verified bool) {
	if grain.ReplyIfExpired(c) { // the caller may have retried on another node
		return
	}
	var d decision
	err := g.work.settings.checkState(m)
	if err == nil {
		d, err = g.decideAsCaller(m, decide)
	}
	if err == nil {
		d.events = append(g.kb.Folders.KeepRules(d.events), d.events...)
		err = reviewWidening(&g.base, m, &d)
	}

	short, isShort := errors.AsType[*kb.AllotmentShortfall](err)
	switch {
	case isShort && (verified || !g.AllCommitted() || g.HasReadLease()):
		g.work.quota.request(short.More, func(err error) {
			switch {
			case err == nil:
				g.decideAndReply(c, m, decide, false)
			case apierror.Is(err, apierror.ReasonStorageLimit):
				g.WithReadLease(grain.OrReply(c, func() { g.reply(c, wire.ErrorReply(err)) }))
			default:
				c.Reply(nil, err)
			}
		})
	case kb.AwaitedErasure(err) != "":
		// The wait can be long, so the write starts over, with the files and the tenant's state of that time.
		g.work.eraser.await(c, err, grain.OrReply(c, func() { g.write(c, withoutResolvedFiles(m), decide) }))
	case err == nil && needsEffect(&g.base, m, d):
		awaitEffect(g, c, m, d, decide, func(decide decider) { g.decideAndReply(c, m, decide, false) })
	case err == nil && (len(d.events) > 0 || d.record) && !isValidateOnly(m):
		if !g.work.switcher.mustWait(d.events, grain.OrReply(c, func() { g.decideAndReply(c, m, decide, false) })) {
			g.commitDecision(c, m, d)
		}
	case !verified && g.AllCommitted() && !g.HasReadLease():
		g.WithReadLease(grain.OrReply(c, func() { g.decideAndReply(c, m, decide, true) }))
	case err != nil:
		g.reply(c, wire.ErrorReply(err))
	default:
		g.reply(c, d.reply())
	}
}

func isValidateOnly(m *nodev1.KnowledgeBaseCall) bool {
	return m.GetCreate().GetValidateOnly() || m.GetUpdate().GetValidateOnly() || m.GetAddDocument().GetValidateOnly() ||
		m.GetBeginImport().GetCreate().GetValidateOnly() || m.GetRestore().GetValidateOnly() ||
		m.GetFollowFolders().GetAnnounced().GetValidateOnly()
}

func (g *kbGrain) commitDecision(c grain.Call, m *nodev1.KnowledgeBaseCall, d decision) {
	if d.before != nil {
		d.before()
	}
	g.work.sites.recordInBatches(d.leading)

	h := m.GetHeader()
	linkTraces(c, h.GetPrincipal(), d.events)
	setAuthor(d.events, h)
	w, err := g.appendEvents(grain.OriginOf(h), d.events)
	if err != nil {
		c.Reply(nil, err)
		return
	}
	w.Span, w.Tombstones = tracing.FromContext(c.Context()), d.tombstones
	reply := d.reply()
	reply.Revision = g.Head()
	g.RecordReply(w, c, reply)
	w.Answer = grain.OrReply(c, func() { c.Reply(reply, nil) })
	w.Done = func(err error) {
		if err == nil && d.after != nil {
			g.deferReply(func() { w.Answer(nil) }, d.after)
		} else {
			w.Answer(err)
		}
	}
	g.Flush()
}

// deferredReply is the reply to a committed write whose follow-up step is still running.
type deferredReply struct{ send func() }

// deferReply sends a reply after a follow-up step, or when the activation ends, whichever comes first.
func (g *kbGrain) deferReply(send func(), after func(func())) {
	w, r := g.ensureWork(), &deferredReply{send: send}
	if w.deferred == nil {
		w.deferred = make(map[*deferredReply]struct{})
	}
	w.deferred[r] = struct{}{}
	after(func() {
		delete(w.deferred, r)
		send()
	})
}

// appendEvents applies events to the state and queues them for the next commit, together with their effects.
// An error indicates a bug, and ends the activation.
func (g *kbGrain) appendEvents(from grain.Origin, events []kb.Event) (*grain.Write, error) {
	w, before := g.ensureWork(), g.kb.InitialLoad()
	w.captured = nil
	policy, docs := g.kb.Access.Policy(), g.kb.Documents.View()
	stored := billedStorageOf(g.kb)
	wr, err := g.Enqueue(
		kbState{KB: g.kb, capture: &w.captured, prepared: w.switcher.prepared},
		from,
		g.kb.WithMembers(events),
	)
	if err != nil {
		return nil, err
	}
	wr.Before, wr.Effects, w.captured = &docs, w.captured, nil
	w.exports.pinChanged(wr)
	w.policies.track(policy, g.kb.Access.Policy(), g.Committed())
	addUsage(wr, before, g.kb.InitialLoad())
	if now := billedStorageOf(g.kb); now != stored {
		g.SetStoredBytes(wr, now.bytes)
	}
	w.notifier.track(wr)
	w.index.TrackWrite(wr)
	w.collector.expect(wr)
	w.quota.holdFreed(wr)
	return wr, nil
}

// record commits events that the knowledge base decides by itself. done may be nil, and is not called if
// nothing is queued.
func (g *kbGrain) record(events []kb.Event, done func(error)) {
	if len(events) == 0 || g.Err() != nil {
		return
	}
	g.recordWith(events, nil, done)
}

// recordWith is like record, and lets with add more to the same commit.
func (g *kbGrain) recordWith(events []kb.Event, with func(*grain.Write), done func(error)) {
	w, err := g.appendEvents(grain.System, events)
	if err != nil {
		if g.Err() == nil { // the caller should have checked the storage format
			g.Log().Warn("failed to record an event", "event", events[0].Type(), "error", err)
		}
		return
	}
	if with != nil {
		with(w)
	}
	w.Done = done
	g.Flush()
}

// requestHash identifies a request for idempotency. It leaves out the blob name, which differs between retries
// of an upload, while the content hash does not.
func requestHash(m *nodev1.KnowledgeBaseCall) string {
	if u := m.GetUpsertDocuments(); u != nil {
		return u.GetRequestHash()
	}
	if each := m.GetAddEach(); each != nil {
		return each.GetRequestHash()
	}
	m = proto.CloneOf(m)
	m.Header = nil
	if s := m.GetAddDocument().GetSource(); s != nil {
		s.Blob, s.VectorDimensions = "", nil
		s.DerivedBlob = ""
	}
	if r := m.GetRecordTestRun(); r != nil {
		r.Run = nil // a retry may get different results
	}
	return grain.MessageHash(m)
}

// maxTracedDocuments limits how many documents of one call have their processing in the call's trace. A draft
// can add a thousand, which would make the trace unreadable.
const maxTracedDocuments = 10

// linkTraces makes the processing of added documents part of the call's trace. The link is in the journal, so
// it survives a restart or a hand-off.
func linkTraces(c grain.Call, by string, events []kb.Event) {
	parent := tracing.Parent(c.Context())
	if parent == "" {
		return
	}
	left := maxTracedDocuments
	for _, e := range events {
		if added, ok := e.(*kb.DocumentAdded); ok && left > 0 {
			added.Trace = &kb.Trace{Parent: parent, By: by}
			left--
		}
	}
}

// setRequester records in deletion events who requested them.
func setRequester(events []kb.Event, principal string) {
	for _, e := range events {
		switch e := e.(type) {
		case *kb.DeleteRequested:
			e.By = principal
		case *kb.DocumentDeleteRequested:
			e.By = principal
		}
	}
}

// targetWorkspace returns the workspace that a call puts the knowledge base into. It is empty if there is none,
// and for the default workspace, which always exists.
func targetWorkspace(m *nodev1.KnowledgeBaseCall) string {
	id := m.GetCreate().GetWorkspace()
	if create := m.GetBeginImport().GetCreate(); create != nil {
		id = create.GetWorkspace()
	}
	if u := m.GetUpdate(); slices.Contains(u.GetUpdateMask().GetPaths(), pathWorkspace) {
		id = u.GetKnowledgeBase().GetWorkspace()
	}
	if id == kb.DefaultWorkspace {
		return ""
	}
	return id
}

// checkWorkspace calls next if the tenant has the workspace. Otherwise it replies. If the workspace is deleted
// concurrently, the knowledge base ends up in a missing workspace, from which a tenant admin can move it.
func (g *kbGrain) checkWorkspace(c grain.Call, workspace string, next func()) {
	if workspace == "" || workspace == g.kb.Workspace() && g.kb.Phase() == kb.PhaseActive {
		next()
		return
	}
	g.ensureWork().lookups.run(c, func(context.Context) error {
		_, err := g.askTenant(&nodev1.TenantCall{Operation: &nodev1.TenantCall_GetWorkspace{
			GetWorkspace: &granaryv1.GetWorkspaceRequest{Name: workspace}}})
		return err
	}, func(err error) {
		switch {
		case apierror.Is(err, apierror.ReasonWorkspaceNotFound):
			g.reply(c, wire.ErrorReply(err))
		case err != nil:
			c.Reply(nil, err)
		default:
			next()
		}
	})
}

// lookups tracks the calls that wait for a background lookup, so that a drain can fail them immediately.
type lookups struct {
	tasks   *tasks
	waiting map[*lookup]struct{}
}

type lookup struct{ call grain.Call }

// run calls work off the mailbox, and then done, unless failAll has replied to the call meanwhile.
func (l *lookups) run(c grain.Call, work func(context.Context) error, done func(error)) {
	entry := &lookup{call: c}
	if l.waiting == nil {
		l.waiting = make(map[*lookup]struct{})
	}
	l.waiting[entry] = struct{}{}
	l.tasks.run(work, func(err error) {
		if _, ok := l.waiting[entry]; ok {
			delete(l.waiting, entry)
			done(err)
		}
	})
}

func (l *lookups) failAll(err error) {
	waiting := l.waiting
	l.waiting = nil
	for entry := range waiting {
		entry.call.Reply(nil, err)
	}
}
