package replication

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// maxRoutes limits the knowledge bases whose replicas a router remembers.
	maxRoutes = 10_000
	// replicaRetry is how long a replica gets no searches after it has passed one on to the owner.
	replicaRetry = time.Second
	// loadTTL is how long the load that a node has reported is believed.
	loadTTL = time.Second
)

// router spreads searches over the owner and the replicas, which it learns from their replies.
type router struct {
	cfg   *Config
	owner grain.Asker

	mu     sync.Mutex
	routes map[storeapi.Identity][]*endpoint // the owner first
}

// endpoint is a node that serves the searches of one knowledge base.
type endpoint struct {
	node       string
	inFlight   int // searches from this router
	load       int // see [nodev1.SearchRoute]
	reportedAt time.Time
	failedAt   time.Time
}

// Router returns an asker that sends some searches to replicas, and all other calls to the owner.
func (c *Config) Router(owner grain.Asker) grain.Asker {
	return &router{cfg: c, owner: owner, routes: make(map[storeapi.Identity][]*endpoint)}
}

// MayServe reports whether a replica can answer a call. Earlier revisions and other generations need indexes of their
// own, and a caller whose credentials are unverified gets only the owner's stale results.
func MayServe(m *nodev1.KnowledgeBaseCall) bool {
	r, stage := m.GetSearch(), m.GetSearchPart().GetStage()
	onlyLogs := stage == nodev1.SearchStage_SEARCH_STAGE_LOG_ANSWERED ||
		stage == nodev1.SearchStage_SEARCH_STAGE_LOG_UNANSWERED
	isHistory := r.GetAsOfRevision() != 0 || r.GetGeneration() != 0
	return r != nil && !onlyLogs && !isHistory && !m.GetHeader().GetUnproven()
}

// Ask implements [grain.Asker].
func (r *router) Ask(ctx context.Context, kind, tenant, kb string, m proto.Message) (proto.Message, error) {
	call, _ := m.(*nodev1.KnowledgeBaseCall)
	if !MayServe(call) {
		return r.owner.Ask(ctx, kind, tenant, kb, m)
	}

	id := storeapi.Identity{Kind: kind, Tenant: tenant, ID: kb}
	to, isReplica := r.begin(id, call.GetSearch())
	if isReplica {
		reply, err := r.cfg.Network.AskReplica(ctx, to.node, id, call)
		fallsBack := err != nil && ctx.Err() == nil && !wouldFailAnywhere(err)
		r.end(id, to, reply, fallsBack)

		switch {
		case err == nil:
			r.cfg.answered.Add(1)
			return reply, nil
		case !fallsBack:
			return nil, err
		}
		r.cfg.fellBack.Add(1)
		to = nil
	}

	out, err := r.owner.Ask(ctx, kind, tenant, kb, m)
	reply, _ := out.(*nodev1.KnowledgeBaseReply)
	r.end(id, to, reply, false)
	return out, err
}

// AskAny offers a search to the replicas on some nodes. If none takes it, both results are nil.
func (c *Config) AskAny(
	ctx context.Context,
	nodes []string,
	id storeapi.Identity,
	m *nodev1.KnowledgeBaseCall,
) (*nodev1.KnowledgeBaseReply, error) {
	for _, i := range rand.Perm(len(nodes)) {
		if reply, err := c.Network.AskReplica(ctx, nodes[i], id, m); err == nil || wouldFailAnywhere(err) {
			return reply, err
		}
	}
	return nil, ctx.Err()
}

// wouldFailAnywhere reports whether an error is due to the request or the tenant's quota. Repeating such a search
// would charge it twice.
func wouldFailAnywhere(err error) bool {
	e, ok := errors.AsType[*apierror.Error](err)
	if !ok || apierror.Is(err, apierror.ReasonBusy) {
		return false
	}
	return e.Code == apierror.CodeInvalidArgument || e.Code == apierror.CodeResourceExhausted
}

// begin chooses where a search goes, and counts it there. The endpoint is nil if no replica is known.
func (r *router) begin(id storeapi.Identity, search *granaryv1.SearchRequest) (to *endpoint, isReplica bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	route := r.routes[id]
	if route == nil {
		return nil, false
	}

	to = route[0]
	lowest := r.cost(to, search)
	for _, e := range route[1:] {
		if cost := r.cost(e, search); cost < lowest && time.Since(e.failedAt) >= replicaRetry {
			to, lowest = e, cost
		}
	}

	to.inFlight++
	return to, to != route[0]
}

// cost ranks the endpoints for a search. The caller holds mu.
func (r *router) cost(e *endpoint, search *granaryv1.SearchRequest) float64 {
	// All pages of a query go to one node (rendezvous hashing). Approximate vector search may order two hits
	// differently elsewhere, and an offset would then repeat one and skip the other.
	if search.GetCountTotal() {
		return float64(xxhash.Sum64String(e.node + "\x00" + search.GetQuery() + "\x00" + search.GetFilter()))
	}

	load := float64(e.inFlight)
	if time.Since(e.reportedAt) < loadTTL {
		load = max(load, float64(e.load))
	}

	// Forwarding costs CPU time on both nodes, so a search leaves this one only for a node with half its load.
	if e.node == r.cfg.Node {
		return load/2 - 0.5
	}
	return load + rand.Float64()/2 // breaks ties
}

// end records the outcome of a search. to and reply may be nil.
func (r *router) end(id storeapi.Identity, to *endpoint, reply *nodev1.KnowledgeBaseReply, hasFailed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if to != nil {
		to.inFlight--
		to.load, to.reportedAt = int(reply.GetSearchRoute().GetLoad()), time.Now()
	}
	if hasFailed {
		to.failedAt = time.Now()
	}
	if reply.GetSearch() != nil {
		r.learn(id, reply.GetSearchRoute().GetNodes())
	}
}

// learn replaces the nodes of a route. The caller holds mu.
func (r *router) learn(id storeapi.Identity, nodes []string) {
	known := r.routes[id]
	if slices.EqualFunc(known, nodes, func(e *endpoint, node string) bool { return e.node == node }) {
		return
	}

	delete(r.routes, id)
	if len(r.routes) >= maxRoutes {
		clear(r.routes)
	}

	for _, node := range nodes {
		e := &endpoint{node: node}
		if at := slices.IndexFunc(known, func(e *endpoint) bool { return e.node == node }); at >= 0 {
			e = known[at]
		}
		r.routes[id] = append(r.routes[id], e)
	}
}
