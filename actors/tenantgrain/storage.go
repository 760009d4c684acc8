package tenantgrain

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// storageLedger divides the tenant's storage quota among its knowledge bases. A request that does not fit
// waits while unused grants are recalled from the others. It is rejected if nothing is left to recall.
type storageLedger struct {
	*base
	grants  *tenant.Allotments
	parked  []*storageRequest // wait for the recall in flight
	next    []*storageRequest // arrived since, and wait for the next recall
	pending bool              // a recall is in flight
}

type storageRequest struct {
	call    grain.Call
	q       *nodev1.LeaseStorage
	recount bool               // a recount, which needs a recall of its own
	then    func(*recalledMsg) // continues a file upload or a recount; gets nil if it missed the recall
}

// recalledMsg is the result of a recall.
type recalledMsg struct {
	ledger      *storageLedger
	held        map[string]*nodev1.StorageHeld // by knowledge base
	unreachable map[string]int64               // unused bytes that each unreachable knowledge base may hold
}

const storagePrefix = "storage/"

// ensureStorage returns the storage ledger, which it restores from the counters on first use.
func (g *tenantGrain) ensureStorage() *storageLedger {
	if g.storage == nil {
		g.storage = &storageLedger{base: &g.base, grants: tenant.NewAllotments()}
		for _, c := range g.counters {
			if id, ok := strings.CutPrefix(c.Name, storagePrefix); ok {
				g.storage.grants.Load(id, c.Epoch, c.Value)
				if id == fileHolder { // files use all of their grant
					g.storage.grants.ApplyReport(tenant.AllotmentRequest{
						Holder:  id,
						Version: c.Epoch,
						Held:    -1,
						Used:    c.Value,
					})
				}
			}
		}
	}
	return g.storage
}

func (s *storageLedger) lease(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_LeaseStorage) {
	q := op.LeaseStorage
	if q.GetNeed() > 0 && !s.tenant.ListsUID(q.GetId(), q.GetUid()) {
		// The knowledge base registers again and retries, unless it is being deleted.
		s.answer(c, errorReply(apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"the knowledge base is not registered yet; try again").After(time.Second)))
		return
	}
	_, holds := s.grants.Of(q.GetId())
	// delayed request of an erased knowledge base
	stale := !holds && q.GetUsed() > 0 && !s.tenant.ListsUID(q.GetId(), q.GetUid())
	if stale ||
		!s.grants.ApplyReport(
			tenant.AllotmentRequest{
				Holder:  q.GetId(),
				Version: q.GetVersion(),
				Held:    q.GetHeld(),
				Used:    q.GetUsed(),
				Wish:    q.GetWish(),
			},
		) {
		had, _ := s.grants.Of(q.GetId())
		s.answer(c, storageReply(had, nil))
		return
	}
	s.decide(c, q, nil)
}

// decide grants a request or starts a recall. If recalled is not nil, a recall has just ended, and
// a request that still does not fit is rejected.
func (s *storageLedger) decide(c grain.Call, q *nodev1.LeaseStorage, recalled *recalledMsg) {
	limit := s.tenant.Limits().StorageBytes
	had, ok := s.grants.Of(q.GetId())
	if !ok || had.Version != q.GetVersion() {
		s.answer(c, storageReply(had, nil)) // superseded by a newer request
		return
	}
	wish, block := q.GetWish(), tenant.StorageBlock(limit)
	if wish > 0 {
		wish += block
	}
	if s.pending || recalled != nil {
		wish = 0 // storage is scarce: grant only what is needed
	}
	if q.GetNeed() <= 0 || s.grants.Grow(q.GetId(), q.GetNeed(), wish, limit, 4*block) {
		s.commit(c, q, nil)
		return
	}
	_, slack := s.grants.Slack(q.GetId())
	missing := q.GetNeed() - had.Value - (limit - s.grants.Sum())
	switch {
	case recalled == nil && slack > 0 && missing <= slack:
		s.recall(&storageRequest{call: c, q: q})
	case recalled != nil && missing <= recalled.maxUnrecalled():
		s.commit(c, q, recallFailedError())
	default:
		used := s.grants.Sum() - had.Value + had.Used
		s.commit(c, q, kb.StorageLimitError(limit, used, q.GetNeed()-had.Value))
	}
}

func (m *recalledMsg) maxUnrecalled() int64 {
	n := int64(0)
	for _, u := range m.unreachable {
		n += u
	}
	return n
}

// commit commits a knowledge base's grant and replies. It commits even on a rejection,
// because the knowledge base relies on its report being durable.
func (s *storageLedger) commit(c grain.Call, q *nodev1.LeaseStorage, refusal *apierror.Error) {
	grant, _ := s.grants.Of(q.GetId())
	reply, counter := storageReply(grant, refusal), storagePrefix+q.GetId()
	if grant.Value == 0 && q.GetNeed() == 0 && !s.tenant.ListsUID(q.GetId(), q.GetUid()) {
		s.grants.Drop(q.GetId())
		s.commitCounters(c, reply, nil, counter)
		return
	}
	s.commitCounters(c, reply, []storeapi.Counter{{Name: counter, Epoch: grant.Version, Value: grant.Value}})
}

func storageReply(a tenant.Allotment, refusal *apierror.Error) *nodev1.TenantReply {
	out := &nodev1.StorageGrant{Version: a.Version, Granted: a.Value}
	if refusal != nil {
		out.Refusal = wire.ErrorProto(refusal)
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_StorageGrant{StorageGrant: out}}
}

// recall asks the knowledge bases to return their unused grants.
func (s *storageLedger) recall(a *storageRequest) {
	if len(s.parked)+len(s.next) >= grain.MaxWaiting {
		a.call.Reply(nil, grain.BusyError())
		return
	}
	if s.pending {
		s.next = append(s.next, a)
		return
	}
	s.parked, s.pending = append(s.parked, a), true
	holders, _ := s.grants.Slack("")
	if a.recount { // include those whose report of lower usage was lost
		holders = slices.DeleteFunc(s.grants.Holders(), func(id string) bool { return id == fileHolder })
	}
	unused := make(map[string]int64, len(holders))
	for _, id := range holders {
		had, _ := s.grants.Of(id)
		unused[id] = had.Slack()
	}
	go func() {
		m := &recalledMsg{ledger: s, held: make(map[string]*nodev1.StorageHeld), unreachable: make(map[string]int64)}
		ctx, cancel := context.WithTimeout(context.Background(), recallTimeout)
		defer cancel()
		s.askAll(ctx, holders, func() *nodev1.KnowledgeBaseCall {
			return &nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_Storage{Storage: &nodev1.StorageCall{GiveBack: true}},
			}
		}, func(id string, r *nodev1.KnowledgeBaseReply, err error) {
			if h := r.GetStorageHeld(); err == nil && h != nil {
				m.held[id] = h
				return
			}
			m.unreachable[id] = unused[id]
		})
		s.Tell(m)
	}()
}

const (
	recallTimeout     = 4 * time.Second // shorter than a knowledge base's timeout for its tenant
	maxConcurrentAsks = 16
)

// askAll calls knowledge bases with bounded concurrency and waits for all replies. The calls of got
// do not overlap.
func (b *base) askAll(ctx context.Context, ids []string, what func() *nodev1.KnowledgeBaseCall,
	got func(id string, r *nodev1.KnowledgeBaseReply, err error),
) {
	var mu sync.Mutex
	grain.ForEach(ids, maxConcurrentAsks, func(id string) {
		m := what()
		m.Header = grain.InternalHeader(b.ID().Tenant)
		r, err := b.cfg.Asker.Ask(ctx, grain.KindKB, b.ID().Tenant, id, m)
		reply, _ := r.(*nodev1.KnowledgeBaseReply)
		mu.Lock()
		defer mu.Unlock()
		got(id, reply, err)
	})
}

// finishRecall takes back the returned grants and decides the waiting requests.
func (s *storageLedger) finishRecall(m *recalledMsg) {
	var returned []storeapi.Counter
	for id, h := range m.held {
		if _, exists := s.grants.Of(id); !exists {
			continue
		}
		if s.grants.ApplyReport(
			tenant.AllotmentRequest{Holder: id, Version: h.GetVersion(), Held: h.GetHeld(), Used: h.GetUsed()},
		) {
			now, _ := s.grants.Of(id)
			returned = append(returned, storeapi.Counter{
				Name:  storagePrefix + id,
				Epoch: now.Version,
				Value: now.Value,
			})
		}
	}
	if len(returned) > 0 {
		// The returns are committed no later than the grants made from them.
		if _, err := s.EnqueueCounters(returned); err != nil {
			return
		}
	}
	parked := s.parked
	s.parked, s.pending = nil, false
	for _, a := range parked {
		switch {
		case grain.ReplyIfExpired(a.call):
		case a.recount:
			s.AfterCommitted(grain.OrReply(a.call, func() { a.then(m) }))
		case a.then != nil:
			a.then(m)
		default:
			s.decide(a.call, a.q, m)
		}
	}
	next := s.next
	s.next = nil
	for _, a := range next {
		switch {
		case grain.ReplyIfExpired(a.call):
		case a.then != nil:
			a.then(nil)
		default:
			s.decide(a.call, a.q, nil)
		}
	}
	s.Flush()
}

// isRecalling reports whether a recall is in flight.
func (g *tenantGrain) isRecalling() bool { return g.storage != nil && g.storage.pending }

// abortRecall fails the calls that wait for a recall when the activation ends.
func (g *tenantGrain) abortRecall(err error) {
	if g.storage == nil {
		return
	}
	for _, a := range append(g.storage.parked, g.storage.next...) {
		a.call.Reply(nil, err)
	}
	g.storage = nil
}

// check checks whether an upload can fit, before its knowledge base is known.
func (s *storageLedger) check(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_CheckStorage) {
	bytes := op.CheckStorage.GetBytes()
	limit := s.tenant.Limits().StorageBytes
	_, slack := s.grants.Slack("")
	if used := s.grants.Sum() - slack; bytes > limit-used {
		s.answer(c, errorReply(kb.StorageLimitError(limit, used, bytes)))
		return
	}
	s.answer(c, doneReply())
}
