package sched

import (
	"context"
	"errors"
	"strconv"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/fair"
)

// MaxRequests is how many requests a tenant may have in one of a node's [Queues], waiting or running.
const MaxRequests = 512

// The names of the queues, in errors and metrics.
const (
	QueueSearch = "search"
	QueueRead   = "read"
	QueueScan   = "scan"
	QueueLoad   = "load"
)

// Queues share a node's cores between the requests of tenants. Work of very different length has separate queues, so
// that a tenant's searches do not wait behind its own scans.
type Queues struct {
	Search *fair.Queue // searches, results pages, facets and suggestions, and embedding their queries
	Read   *fair.Queue // texts, chunks, history and other reads of the store
	Scan   *fair.Queue // lists over many documents, tables and images
	Load   *fair.Queue // loads of indexes, and of overlays for past revisions

	Presence *fair.Presence
	Usage    Usage
	// SearchUsage is the part of Usage that replicas could share.
	SearchUsage Usage
}

// NewQueues returns the queues of a node.
func NewQueues(presence *fair.Presence) *Queues {
	forRequests := func(name string) *fair.Queue {
		cfg := fair.ForCores(name, presence)
		cfg.MaxTurns = MaxRequests
		return fair.New(cfg)
	}

	return &Queues{
		Search:   forRequests(QueueSearch),
		Read:     forRequests(QueueRead),
		Scan:     forRequests(QueueScan),
		Load:     fair.New(fair.ForCores(QueueLoad, presence)), // all requests for an index share its load
		Presence: presence,
	}
}

// Stats reads the counters of each queue.
func (q *Queues) Stats() map[string]fair.Stats {
	return map[string]fair.Stats{
		QueueSearch: q.Search.Stats(),
		QueueRead:   q.Read.Stats(),
		QueueScan:   q.Scan.Stats(),
		QueueLoad:   q.Load.Stats(),
	}
}

// Enter is [fair.Queue.Enter] with an error for the client.
func Enter(ctx context.Context, queue *fair.Queue, tenant string) (*fair.Turn, error) {
	turn, err := queue.Enter(ctx, tenant)
	if full, ok := errors.AsType[*fair.FullError](err); ok {
		return nil, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonBusy,
			"%v; send fewer at a time", full).
			With("queue", full.Queue).With("limit", strconv.Itoa(full.Limit)).After(full.RetryAfter)
	}
	return turn, err
}
