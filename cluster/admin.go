package cluster

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cluster/protocol"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// These methods run an operator's request on a named node, through whichever node received it.

// Drain makes a node hand off its partitions and leave the cluster. It returns once that has begun. Errors:
// [ErrSingleNode], [ErrNoNode], [ErrNodeState], or a network error.
func (n *Node) Drain(ctx context.Context, node string) error {
	_, err := n.adminOn(
		ctx,
		node,
		&nodev1.AdminRequest{Operation: &nodev1.AdminRequest_Drain{Drain: &nodev1.DrainNode{}}},
	)
	return err
}

// Describe returns the status of a node. Errors are those of [Node.Drain].
func (n *Node) Describe(ctx context.Context, node string) (*nodev1.NodeDescription, error) {
	r, err := n.adminOn(
		ctx,
		node,
		&nodev1.AdminRequest{Operation: &nodev1.AdminRequest_Describe{Describe: &nodev1.DescribeNode{}}},
	)
	return r.GetDescription(), err
}

// ActivationsOn lists the grains active on the named node, sorted by identity. Errors are those of [Node.Drain].
func (n *Node) ActivationsOn(
	ctx context.Context,
	node string,
	query *nodev1.ListNodeActivations,
) (*nodev1.NodeActivations, error) {
	r, err := n.adminOn(
		ctx,
		node,
		&nodev1.AdminRequest{Operation: &nodev1.AdminRequest_ListActivations{ListActivations: query}},
	)
	return r.GetActivations(), err
}

// DropCacheOn clears the caches of the named node. Errors are those of [Node.Drain].
func (n *Node) DropCacheOn(ctx context.Context, node string, what *nodev1.DropCache) (*nodev1.CacheDropped, error) {
	r, err := n.adminOn(ctx, node, &nodev1.AdminRequest{Operation: &nodev1.AdminRequest_DropCache{DropCache: what}})
	return r.GetCacheDropped(), err
}

// DiagnoseOn calls [Config.Diagnose] on the node of that name. Errors are those of [Node.Drain].
func (n *Node) DiagnoseOn(ctx context.Context, node string, what *nodev1.DiagnoseNode) (*nodev1.NodeDiagnosis, error) {
	r, err := n.adminOn(ctx, node, &nodev1.AdminRequest{Operation: &nodev1.AdminRequest_Diagnose{Diagnose: what}})
	return r.GetDiagnosis(), err
}

// RunBackupOn calls [Config.RunBackup] on the node of that name. Errors are those of [Node.Drain].
func (n *Node) RunBackupOn(ctx context.Context, node string, what *v1.RunBackupRequest) (*nodev1.BackupOutcome, error) {
	r, err := n.adminOn(ctx, node, &nodev1.AdminRequest{Operation: &nodev1.AdminRequest_RunBackup{RunBackup: what}})
	return r.GetBackup(), err
}

const maxActivations = 10_000

func (n *Node) adminOn(ctx context.Context, node string, r *nodev1.AdminRequest) (*nodev1.AdminResponse, error) {
	if n.membership == nil || node == n.cfg.Name {
		return n.serveAdmin(ctx, r)
	}
	addr, ok := n.membership.addrOf(node)
	if !ok {
		return nil, ErrNoNode
	}
	return n.membership.admin(ctx, addr, r)
}

// addrOf returns the address of a member, or of a routing-only node that gossip knows.
func (s *membership) addrOf(node string) (string, bool) {
	m, ok := s.node.snapshot.Load().view.Named(node)
	if ok && m.State.Active() {
		return m.Addr, true
	}
	for _, g := range s.gossip.Load().members() {
		if id, err := protocol.ParseNodeID(g.ID); err == nil && id.Name == node && !g.State.Gone() {
			return g.Meta.Actors, true
		}
	}
	return "", false
}

func (s *membership) admin(ctx context.Context, addr string, r *nodev1.AdminRequest) (*nodev1.AdminResponse, error) {
	out, err := s.client.Admin(ctx, addr, r)
	if err != nil {
		return nil, err
	}
	if e := out.GetError(); e != nil {
		return nil, &Error{Reason: e.GetReason()}
	}
	return out, nil
}

// Admin serves an operator's request that another node forwarded.
func (h *server) Admin(ctx context.Context, r *nodev1.AdminRequest) (*nodev1.AdminResponse, error) {
	out, err := h.node.serveAdmin(ctx, r)
	if e, ok := errors.AsType[*Error](err); ok {
		return &nodev1.AdminResponse{Result: &nodev1.AdminResponse_Error{Error: &nodev1.Error{Reason: e.Reason}}}, nil
	}
	return out, err
}

func (n *Node) serveAdmin(ctx context.Context, r *nodev1.AdminRequest) (*nodev1.AdminResponse, error) {
	switch op := r.GetOperation().(type) {
	case *nodev1.AdminRequest_ListActivations:
		return &nodev1.AdminResponse{
			Result: &nodev1.AdminResponse_Activations{Activations: n.listActivations(op.ListActivations)},
		}, nil
	case *nodev1.AdminRequest_Describe:
		return &nodev1.AdminResponse{Result: &nodev1.AdminResponse_Description{Description: n.description()}}, nil
	case *nodev1.AdminRequest_DropCache:
		out := &nodev1.CacheDropped{}
		if n.cfg.DropCache != nil {
			out = n.cfg.DropCache(op.DropCache)
		}
		return &nodev1.AdminResponse{Result: &nodev1.AdminResponse_CacheDropped{CacheDropped: out}}, nil
	case *nodev1.AdminRequest_Diagnose:
		if n.cfg.Diagnose != nil {
			return &nodev1.AdminResponse{
				Result: &nodev1.AdminResponse_Diagnosis{Diagnosis: n.cfg.Diagnose(ctx, op.Diagnose)},
			}, nil
		}
	case *nodev1.AdminRequest_RunBackup:
		if n.cfg.RunBackup == nil {
			return nil, ErrNodeState
		}
		return &nodev1.AdminResponse{
			Result: &nodev1.AdminResponse_Backup{Backup: n.cfg.RunBackup(ctx, op.RunBackup)},
		}, nil
	case *nodev1.AdminRequest_Rebalance:
		moves, err := n.rebalance(ctx, op.Rebalance.GetDryRun())
		if err != nil {
			return nil, err
		}
		return &nodev1.AdminResponse{Result: &nodev1.AdminResponse_Moves{Moves: moves}}, nil
	case *nodev1.AdminRequest_Drain:
		if err := n.beginDrain(); err != nil {
			return nil, err
		}
	case *nodev1.AdminRequest_Relocate:
		if err := n.Relocate(ctx, op.Relocate.GetTenant(), op.Relocate.GetNode()); err != nil {
			return nil, err
		}
	case *nodev1.AdminRequest_Preload:
		if n.membership == nil {
			return nil, ErrSingleNode
		}
		if err := n.membership.preloads.serve(ctx, op.Preload); err != nil {
			return nil, err
		}
	default:
		return nil, &Error{Reason: ReasonMalformed}
	}
	return &nodev1.AdminResponse{Result: &nodev1.AdminResponse_Done{Done: &nodev1.Done{}}}, nil
}

// beginDrain starts to leave the cluster. It is idempotent.
func (n *Node) beginDrain() error {
	switch {
	case n.membership == nil:
		return ErrSingleNode
	case n.membership.cfg.Routes:
		return ErrNodeState // it owns no partitions
	}
	n.membership.draining.Do(func() { close(n.membership.drain) })
	return nil
}

func (n *Node) listActivations(r *nodev1.ListNodeActivations) *nodev1.NodeActivations {
	type entry struct {
		key string
		ActivationInfo
	}
	limit := int(r.GetLimit())
	if limit <= 0 || limit > maxActivations {
		limit = maxActivations
	}
	var all []entry
	byKey := func(a, b entry) int { return strings.Compare(a.key, b.key) }
	beyond := "" // later keys belong to a later page; a node may have a million grains
	n.eachActivation(func(i ActivationInfo) {
		if r.GetTenant() != "" && i.Identity.Tenant != r.GetTenant() || r.GetSkipVacant() && i.Vacant {
			return
		}
		if r.GetOnlySlowToLoad() && !i.Slow {
			return
		}
		if key := i.Identity.String(); key > r.GetAfter() && (beyond == "" || key < beyond) {
			all = append(all, entry{key, i})
		}
		if len(all) > 2*limit {
			slices.SortFunc(all, byKey)
			all, beyond = all[:limit+1], all[limit].key
		}
	})
	slices.SortFunc(all, byKey)
	out := &nodev1.NodeActivations{More: len(all) > limit}
	for _, e := range all[:min(limit, len(all))] {
		out.Activations = append(out.Activations, &nodev1.NodeActivation{
			Kind:       e.Identity.Kind,
			Tenant:     e.Identity.Tenant,
			Grain:      e.Identity.ID,
			Since:      timestamppb.New(e.Since),
			IdleMillis: e.Idle.Milliseconds(),
			Queued:     int32(e.Queued),
			Pending:    int32(e.Pending),
			Served:     e.Served,
			Stopping:   e.Stopping || e.Moving,
			SlowToLoad: e.Slow,
		})
	}
	return out
}

func (n *Node) description() *nodev1.NodeDescription {
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	out := &nodev1.NodeDescription{
		Node:        n.Self().String(),
		Started:     timestamppb.New(n.epoch),
		Activations: n.alive.Load(),
		Goroutines:  int64(runtime.NumGoroutine()),
		HeapBytes:   int64(mem.HeapAlloc),
		Healthy:     true,
		Phase:       "inside",
		LeaseValid:  true,
	}
	s := n.membership
	if s == nil {
		return out
	}
	now := n.snapshot.Load()
	lease := s.lease.Load()
	out.Version, out.View, out.Phase = s.cfg.Version, now.view.Version, s.phase()
	if out.LeaseValid = lease.Valid(s.cfg.Clock(), s.cfg.Timing); lease.Held {
		out.LeaseAgeMillis = (s.cfg.Clock() - lease.Sent).Milliseconds()
	}
	out.Load, out.Pending = s.load(), s.pending.Load()
	out.Lapses, out.Evictions = s.lapses.Load(), s.evictions.Load()
	out.Problems = s.problems()
	out.Healthy = len(out.GetProblems()) == 0
	s.cfg.Describe(out)
	return out
}

// problems lists this node's health problems.
func (s *membership) problems() []string {
	p := slices.Clone(s.cfg.Problems())
	if s.phase() == "inside" && !s.lease.Load().Valid(s.cfg.Clock(), s.cfg.Timing) {
		p = append(p, "the lease is not valid")
	}
	return p
}

// phase returns the node's membership state.
func (s *membership) phase() string {
	switch now := s.node.snapshot.Load(); {
	case s.cfg.Routes, s.standsBy.Load():
		return "routing"
	case s.incarnation.Load() == nil:
		return "over"
	case now.serving:
		return "inside"
	case s.gossip.Load() != nil && now.view.Version > 0:
		if m, ok := now.view.Find(now.self); ok && m.State.Active() {
			return "parting"
		}
	}
	return "outside"
}

// disconnectDeparted closes the connections to former members, which fails their pending calls immediately.
func (s *membership) disconnectDeparted(before, now protocol.View) {
	for i := range before.Members {
		m := &before.Members[i]
		if m.State.Active() && now.Gone(m.NodeID) {
			if again, ok := now.Named(m.Name); ok && again.State.Active() && again.Addr == m.Addr {
				continue // its next incarnation listens there
			}
			s.client.Forget(m.Addr)
		}
	}
}

// adminTimeout bounds internal requests to another node.
const adminTimeout = 2 * time.Second
