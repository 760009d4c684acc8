package kbgrain

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/replication"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// staleAfter is how long a search that allows stale results waits for the store to confirm ownership.
	staleAfter = 300 * time.Millisecond
	// replicaPoll is how often a search that waits for the index is offered to the replicas.
	replicaPoll = 100 * time.Millisecond
)

// searchCall is a search on its way through the mailbox.
type searchCall struct {
	g     *kbGrain
	call  grain.Call
	msg   *nodev1.KnowledgeBaseCall
	next  searchStep
	stale bool // ownership is unconfirmed, and the request allows that
	// expiredBy is when the search began. It does not wait for later expiries, which may never stop.
	expiredBy time.Time

	watchesLoad bool // see tryReplicas
	loadErr     error

	request retrieval.Request // set by parse
	target  retrieval.Target  // filled in from resolveConfig on
}

// searchStep is a position in the list of steps, see advance.
type searchStep int

const (
	stepConfirmOwnership searchStep = iota
	stepAuthorize
	stepRecordUse
	stepAwaitSettings
	stepAwaitUseStored
	stepCheckExists // a search that waited for a commit restarts here, because the state may have changed
	stepAwaitCreation
	stepAwaitExpiry
	stepParse
	stepAwaitMinRevision
	stepResolveConfig
	stepLogSharedQuery
	stepTryReplicas
	stepAwaitIndex
	stepSelectIndex
	stepSelectOverlay
	stepRun
)

func (g *kbGrain) search(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	(&searchCall{g: g, call: c, msg: m}).advance()
}

// advance runs the remaining steps in order. A step returns true to go on. It returns false if it has
// replied, or if it has arranged for resume to be called.
func (s *searchCall) advance() {
	steps := [...]func(*searchCall) bool{
		stepConfirmOwnership: (*searchCall).confirmOwnership,
		stepAuthorize:        (*searchCall).authorize,
		stepRecordUse:        (*searchCall).recordUse,
		stepAwaitSettings:    (*searchCall).awaitSettings,
		stepAwaitUseStored:   (*searchCall).awaitUseStored,
		stepCheckExists:      (*searchCall).checkExists,
		stepAwaitCreation:    (*searchCall).awaitCreation,
		stepAwaitExpiry:      (*searchCall).awaitExpiry,
		stepParse:            (*searchCall).parse,
		stepAwaitMinRevision: (*searchCall).awaitMinRevision,
		stepResolveConfig:    (*searchCall).resolveConfig,
		stepLogSharedQuery:   (*searchCall).logSharedQuery,
		stepTryReplicas:      (*searchCall).tryReplicas,
		stepAwaitIndex:       (*searchCall).awaitIndex,
		stepSelectIndex:      (*searchCall).selectIndex,
		stepSelectOverlay:    (*searchCall).selectOverlay,
		stepRun:              (*searchCall).run,
	}

	for _, step := range steps[s.next:] {
		s.next++
		if !step(s) {
			return
		}
	}
}

// resume continues after a wait, or fails the search if the wait did.
func (s *searchCall) resume(err error) {
	if err != nil {
		s.call.Reply(nil, err)
		return
	}
	s.advance()
}

// restartAfterCommit waits until everything decided is committed, and then checks the state again.
func (s *searchCall) restartAfterCommit() bool {
	s.next = stepCheckExists
	s.g.AfterCommitted(s.resume)
	return false
}

// confirmOwnership makes sure that this activation's memory is current: by the read lease, or else by asking
// the store. A caller that the gateway could not verify is served only stale results.
func (s *searchCall) confirmOwnership() bool {
	allowStale := s.msg.GetSearch().GetAllowStale()
	leased := s.g.HasReadLease()
	mayBeStale := allowStale && !leased

	switch {
	case s.msg.GetHeader().GetUnproven() && !mayBeStale:
		s.call.Reply(nil, unverifiedCallerError())
	case leased:
		return true
	case allowStale:
		(&staleFallback{search: s}).start()
	default:
		s.g.WithReadLease(s.resume)
	}
	return false
}

// authorize checks the caller's role. A stale search is refused without waiting for commits, which may not finish.
func (s *searchCall) authorize() bool {
	if !s.stale {
		return s.g.admit(s.call, s.msg)
	}
	err := s.g.authorize(s.msg)
	if err != nil {
		s.call.Reply(wire.ErrorReply(err), nil)
	}
	return err == nil
}

// recordUse records the search as a use, expires what is due, and starts loading the index in parallel with
// the next steps. A stale search skips this, because the store is unavailable.
func (s *searchCall) recordUse() bool {
	if s.stale {
		return true
	}

	s.g.recordUse(s.msg)
	s.expiredBy = s.g.cfg.Now()
	s.g.expire()

	if s.g.kb.Exists() == nil {
		s.g.ensureWork().index.Load()
	}
	return true
}

// awaitSettings waits for the tenant's settings, which are a layer of the search's configuration.
func (s *searchCall) awaitSettings() bool {
	s.g.ensureWork().settings.whenLoaded(s.resume)
	return false
}

// awaitUseStored waits until the last use is committed, so that a crash cannot lose the use of a search that
// was answered. This happens about once an hour; otherwise searches wait for no commit.
func (s *searchCall) awaitUseStored() bool {
	if s.stale || !s.g.storingUse {
		return true
	}
	s.g.AfterCommitted(s.resume)
	return false
}

func (s *searchCall) checkExists() bool { return s.g.requireExists(s.call) }

// awaitCreation keeps a search from reporting a knowledge base whose creation may still fail.
func (s *searchCall) awaitCreation() bool {
	if s.g.isCreationPending() {
		return s.restartAfterCommit()
	}
	return true
}

// awaitExpiry waits until expired documents have left the index, so that they do not displace other results.
func (s *searchCall) awaitExpiry() bool {
	if s.stale || !s.g.isExpiring(s.expiredBy) {
		return true
	}
	if grain.ReplyIfExpired(s.call) {
		return false
	}
	return s.restartAfterCommit()
}

// parse validates the request.
func (s *searchCall) parse() bool {
	var err error
	if s.request, err = s.g.parseSearch(s.msg); err != nil {
		s.call.Reply(wire.ErrorReply(err), nil)
	}
	return err == nil
}

func revisionNotReachedError(revision, committed int64) error {
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonRevisionNotReached,
		"revision %d has not been reached; the knowledge base is at revision %d", revision, committed).
		With("revision", strconv.FormatInt(committed, 10))
}

// awaitMinRevision lets a caller read its own writes: it waits until the requested revision is committed.
func (s *searchCall) awaitMinRevision() bool {
	revision := s.msg.GetSearch().GetMinRevision()
	if revision <= s.g.Committed() {
		return true
	}

	s.next = stepCheckExists
	s.stale = false // the commit that ends the wait proves ownership
	g := s.g
	g.ensureWork().waiters.add(g.Tell, &waiter{
		call:    s.call,
		isReady: func() bool { return revision <= g.Committed() },
		resume:  s.resume,
		giveUp:  func() { s.call.Reply(wire.ErrorReply(revisionNotReachedError(revision, g.Committed())), nil) },
	})
	return false
}

// resolveConfig fixes the settings that the search runs with.
func (s *searchCall) resolveConfig() bool {
	w := s.g.work
	s.target = w.settings.newTarget(&s.request)
	s.target.Stale = s.stale
	w.vectors.adopt()

	if countsInAnalytics(s.msg) {
		s.target.Log = callLog{w.searchLog.recorder(), s.msg.GetHeader()}
	}
	return true
}

// countsInAnalytics reports whether a call is the first page of a user's search of the current documents.
func countsInAnalytics(m *nodev1.KnowledgeBaseCall) bool {
	r := m.GetSearch()
	isTrial := m.GetTrial() || r.GetTrial()
	isLaterPage := len(m.GetSearchPart().GetSeen()) > 0 || r.GetOffset() > 0 || r.GetPageToken() != ""
	return !isTrial && !isLaterPage && !retrieval.IsBrowsing(r) && !needsOverlay(r)
}

// logSharedQuery answers the last stage of a search in several knowledge bases, which needs no index.
func (s *searchCall) logSharedQuery() bool {
	stage := s.msg.GetSearchPart().GetStage()
	answered := stage == nodev1.SearchStage_SEARCH_STAGE_LOG_ANSWERED
	if !answered && stage != nodev1.SearchStage_SEARCH_STAGE_LOG_UNANSWERED {
		return true
	}

	if s.target.Log != nil && !s.msg.GetHeader().GetForAnswer() {
		member := memberOf(s.msg.GetHeader())
		s.g.work.searchLog.recorder().RecordShared(member, s.msg.GetSearch().GetQuery(), answered)
	}
	s.call.Reply(
		&nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Search{Search: &granaryv1.SearchResponse{}}},
		nil,
	)
	return false
}

// tryReplicas lets a replica answer while this node is loading a large index.
func (s *searchCall) tryReplicas() bool {
	g, w := s.g, s.g.work
	if s.stale || !w.index.Loading() || !g.cfg.Indexes.IsLarge(g.kb) || !replication.MayServe(s.msg) {
		return true
	}
	wanted, serving := w.replicator.nodes()
	if len(wanted) == 0 {
		return true
	}
	nodes := serving[min(1, len(serving)):] // without this one

	// A failed load fails all its searches. Otherwise each would start another.
	if !s.watchesLoad {
		s.watchesLoad = true
		w.index.WhenReady(func(err error) { s.loadErr = err })
	}

	var reply *nodev1.KnowledgeBaseReply
	w.lookups.run(s.call, func(ctx context.Context) (err error) {
		if reply, err = g.cfg.Replication.AskAny(s.call.Context(), nodes, g.ID(), s.msg); reply != nil || err != nil {
			return err
		}
		return grain.Sleep(ctx, replicaPoll)
	}, func(err error) {
		if reply != nil {
			s.call.Reply(reply, nil)
			return
		}
		s.next = stepCheckExists
		s.resume(cmp.Or(err, s.loadErr))
	})
	return false
}

func (s *searchCall) awaitIndex() bool {
	s.g.work.index.WhenReady(s.resume)
	return false
}

// selectIndex points the search at the committed index, and notes what that index lacks.
func (s *searchCall) selectIndex() bool {
	g, t := s.g, &s.target
	g.work.index.Select(t)
	t.StateHash = g.StateHash()
	t.Revision = g.Committed()

	t.Access = g.searchAccess(s.msg.GetHeader())
	s.call = g.markBypass(s.call, s.msg.GetHeader())
	g.describeState(t, g.work.rebuilder.interimTimeLeft)
	return true
}

// selectOverlay adds the index of the requested revision or generation.
func (s *searchCall) selectOverlay() bool {
	r := s.msg.GetSearch()
	if !needsOverlay(r) {
		return true
	}

	var err error
	s.target.Overlay, err = s.g.work.index.Overlay(r.GetAsOfRevision(), r.GetGeneration())
	switch {
	case grain.IsUnapplied(err):
		s.call.Reply(nil, err)
	case err != nil:
		s.g.reply(s.call, wire.ErrorReply(err))
	}
	return err == nil
}

// run hands the search to package retrieval, on a goroutine of its own.
func (s *searchCall) run() bool {
	c := s.call
	q := s.g.cfg.Searcher.NewQuery(s.request, s.target)
	pin := s.g.work.index.Pin() // keeps the index loaded until the search ends
	_, nodes := s.g.work.replicator.nodes()

	go func() {
		defer pin.Release()
		s.g.runSearch(c, q, nodes)
	}()
	return false
}

func isSearch(c grain.Call) bool {
	m, _ := c.Request().(*nodev1.KnowledgeBaseCall)
	return m.GetSearch() != nil
}

// needsOverlay reports whether a search asks for another revision or generation than the current one.
func needsOverlay(r *granaryv1.SearchRequest) bool {
	return r.GetAsOfRevision() != 0 || r.GetGeneration() != 0
}

// staleFallback races the store's confirmation of ownership against staleAfter. If the store is too slow or
// unavailable, the search continues on what is in memory and is marked stale.
type staleFallback struct {
	search  *searchCall
	settled bool
}

// staleMsg reports that staleAfter has passed.
type staleMsg struct{ fallback *staleFallback }

func (f *staleFallback) start() {
	s := f.search
	timer := time.AfterFunc(staleAfter, func() { s.g.Tell(&staleMsg{f}) })

	s.g.WithReadLease(func(err error) {
		storeIsUnavailable := apierror.Is(err, apierror.ReasonUnavailable) && !grain.IsUnapplied(err)
		switch {
		case f.settled:
			return
		case err == nil && s.msg.GetHeader().GetUnproven():
			s.call.Reply(nil, unverifiedCallerError())
		case storeIsUnavailable:
			f.continueStale()
		default:
			s.resume(err)
		}

		f.settled = true
		timer.Stop()
	})
}

// continueStale goes on with the search without a confirmation, unless one has arrived.
func (f *staleFallback) continueStale() {
	if f.settled {
		return
	}
	f.settled = true

	s := f.search
	switch {
	case !s.g.CanDecide():
		s.call.Reply(nil, grain.MovedError())
	case !s.g.Owned():
		s.call.Reply(nil, grain.ReadError()) // there is no state in memory to fall back on
	default:
		s.stale = true
		s.advance()
	}
}
