package kbindex

import (
	"context"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/search"
)

const (
	// maxUnqueuedChunks is the size up to which an index loads in milliseconds, and so waits for no other load.
	maxUnqueuedChunks = 256
	// memoryRetry is the retry delay of a search whose index found no memory.
	memoryRetry = 5 * time.Second
)

// run reserves memory, waits for a slot in the node's queue of loads, and then loads the index.
func (l *loader) run(ctx context.Context) error {
	if l.engine == nil && !l.continuePreload(ctx) {
		admission, err := l.cfg.Memory.Admit(ctx, l.demandOfLoad(ctx))
		if err != nil {
			return err
		}
		defer admission.Release()
	}
	return l.inQueue(ctx, l.load)
}

// inQueue reads the loader's chunks with a slot in the node's queue of loads, unless they are few.
func (l *loader) inQueue(ctx context.Context, read func(context.Context) error) error {
	if l.chunks <= maxUnqueuedChunks {
		return read(ctx)
	}

	turn, err := l.cfg.Queues.Load.Take(ctx, l.id.Tenant)
	if err != nil {
		return err
	}
	defer func() { l.cfg.Queues.Usage.Add(l.id.Tenant, l.id.ID, turn.End()) }()

	return read(turn)
}

func (l *loader) owner() search.Owner { return search.Owner{Tenant: l.id.Tenant, ID: l.id.ID} }

func (l *loader) demand() search.Demand {
	d := search.Demand{Owner: l.owner(), Chunks: l.chunks, IsExtra: !l.useSnapshot}
	d.IsReplica = l.isReplica != nil && l.isReplica()
	if !l.externalVectors {
		d.Dimensions = l.model.EstimateDimensions()
	}
	return d
}

// demandOfLoad is the demand without the chunks that will be read in place.
func (l *loader) demandOfLoad(ctx context.Context) search.Demand {
	d := l.demand()
	if !l.useSnapshot || l.cfg.Memory == nil || l.chunks < int64(l.cfg.largeIndex()) {
		return d
	}

	shards, _, _ := shardStore{l.cfg.Store, l.fence}.list(ctx) // the load reports an error
	for _, s := range shards {
		if s.isInBlocks() {
			d.InPlace = min(d.Chunks, d.InPlace+int64(s.chunks))
		}
	}
	return d
}

// estimateChunks returns about how many chunks some of the documents have, without visiting them.
func (m *Manager) estimateChunks(s selection) int64 {
	all := &m.host.State().Documents
	return all.Chunks() * int64(s.view.Len()) / int64(max(1, all.Len()))
}

func noMemoryError() error {
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonIndexMemoryFull,
		"the node has no memory for the index, because others are in use; try again, "+
			"or ask the operator to raise memory.indexes or add nodes").After(memoryRetry)
}
