package kbgrain

import (
	"context"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

const (
	// readIndexTimeout is how long searches wait for the owner's revision. They then wait for the owner itself.
	readIndexTimeout = time.Second
	// maxCatchUpWait is how long they wait for the replica to reach that revision.
	maxCatchUpWait = 200 * time.Millisecond
	// searchLogDelay is how long the record of a search waits for a call to the owner that is made anyway.
	searchLogDelay = 20 * time.Millisecond
)

// readIndexer makes the reads of a replica linearizable, like ReadIndex in Raft (INV18). After a read has arrived, it asks
// the owner for the committed revision, and holds the read until the replica has reached it. One call is in flight at a
// time, and covers all reads that arrived before it was sent.
type readIndexer struct {
	replica *replica

	arrived   []func(error) // wait for the next call
	isAsking  bool
	confirmed []*readBatch // wait for the replica, oldest first

	// What the owner said last.
	latest   *nodev1.ReadIndexResult
	settings *cachedSettings // of the tenant

	log       []*nodev1.LoggedSearch // not sent yet
	loggedUID string
	isLogDue  bool
}

// readBatch is the reads of one call.
type readBatch struct {
	reads    []func(error)
	revision int64
}

// whenCurrent calls read once the replica has all that was committed by now, with the state locked. If that takes too
// long, read gets an error instead.
func (x *readIndexer) whenCurrent(read func(error)) {
	// A node without a lease may be cut off from the store, and would hang while it reads the texts of the hits.
	_, hasLease := x.replica.cfg.Owner.Lease()
	if m := x.replica.mirror; m == nil || !m.isLoaded || !hasLease || len(x.arrived) >= grain.MaxWaiting {
		read(declinedError())
		return
	}

	x.arrived = append(x.arrived, read)
	x.askOwner()
}

// askOwner sends a call, unless one is in flight.
func (x *readIndexer) askOwner() {
	if x.isAsking {
		return
	}

	r, batch, request := x.replica, &readBatch{reads: x.arrived}, x.takeRequest()
	x.arrived, x.isAsking = nil, true

	var known int64
	if r.mirror != nil {
		known = r.mirror.announced.GetRevision()
	}

	r.cfg.replicaWork.Go(func() {
		result := x.send(request)
		r.post(func() {
			x.isAsking = false
			x.receive(result, batch, known)
			if len(x.arrived) > 0 || x.isLogDue {
				x.askOwner()
			}
		})
	})
}

// takeRequest returns the next request, which takes the records of the answered searches along.
func (x *readIndexer) takeRequest() *nodev1.ReadIndex {
	request := &nodev1.ReadIndex{SettingsRevision: -1, Uid: x.loggedUID, Searches: x.log}
	if x.settings != nil {
		request.SettingsRevision = x.settings.revision
	}

	x.log, x.isLogDue = nil, false
	return request
}

// send calls the owner, and returns nil if that fails. It runs off the mailbox.
func (x *readIndexer) send(request *nodev1.ReadIndex) *nodev1.ReadIndexResult {
	ctx, cancel := context.WithTimeout(context.Background(), readIndexTimeout)
	defer cancel()

	r := x.replica
	m := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ReadIndex{ReadIndex: request}}
	reply, _ := grain.AskKB(ctx, r.cfg.Asker, r.id.Tenant, r.id.ID, m) // the searches get the error from the owner
	return reply.GetReadIndex()
}

// receive takes the result of a call. known is the revision that had been announced when it was sent.
func (x *readIndexer) receive(result *nodev1.ReadIndexResult, batch *readBatch, known int64) {
	r := x.replica
	batch.revision = result.GetCommitted().GetRevision()

	switch {
	case result == nil:
	case !slices.Contains(result.GetMembers(), r.cfg.Node):
		r.dismiss()
	case r.mirror == nil:
	case batch.revision < known:
		r.fail(grain.ErrOtherHistory) // the database went back in time
	case !result.GetOwnerOnly():
		x.confirm(result, batch)
		return
	}
	grain.NotifyAll(&batch.reads, declinedError())
}

// confirm lets a batch wait for its revision.
func (x *readIndexer) confirm(result *nodev1.ReadIndexResult, batch *readBatch) {
	x.latest = result
	if d := result.GetDefaults(); d != nil {
		x.settings = &cachedSettings{
			version:  d.GetVersion(),
			revision: d.GetRevision(),
			config:   wire.ConfigOf(d.GetConfig()),
		}
	}

	x.confirmed = append(x.confirmed, batch)
	x.replica.mirror.announce(result.GetCommitted())
	if x.serve(); len(x.confirmed) == 0 {
		return
	}

	time.AfterFunc(maxCatchUpWait, func() {
		x.replica.post(func() {
			x.confirmed = slices.DeleteFunc(x.confirmed, func(b *readBatch) bool { return b == batch })
			grain.NotifyAll(&batch.reads, declinedError())
		})
	})
}

// serve runs the reads whose revision the replica has reached.
func (x *readIndexer) serve() {
	m := x.replica.mirror
	if len(x.confirmed) == 0 || !m.isCurrent || !m.tryLock() {
		return
	}
	defer m.follower.Unlock()

	for len(x.confirmed) > 0 && x.confirmed[0].revision <= m.applied {
		grain.NotifyAll(&x.confirmed[0].reads, nil)
		x.confirmed = x.confirmed[1:]
	}
}

// declineAll sends the waiting reads to the owner.
func (x *readIndexer) declineAll() {
	for _, batch := range x.confirmed {
		grain.NotifyAll(&batch.reads, declinedError())
	}
	x.confirmed = nil
	grain.NotifyAll(&x.arrived, declinedError())
}

// record queues a search for the owner's analytics.
func (x *readIndexer) record(uid string, s *nodev1.LoggedSearch) {
	if uid != x.loggedUID {
		x.log, x.loggedUID = nil, uid
	}
	if x.log = append(x.log, s); len(x.log) > 1 {
		return
	}

	time.AfterFunc(searchLogDelay, func() {
		x.replica.post(func() {
			if isUnsent := len(x.log) > 0 && x.log[0] == s; isUnsent {
				x.isLogDue = true
				x.askOwner()
			}
		})
	})
}

// flush sends the last records of a replica that stops.
func (x *readIndexer) flush() {
	if len(x.log) > 0 {
		request := x.takeRequest()
		x.replica.cfg.replicaWork.Go(func() { x.send(request) })
	}
}
