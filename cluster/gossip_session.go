package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"granary.dev/granary/cluster/gossip"
	"granary.dev/granary/cluster/protocol"
)

// gossipLeaveTimeout is the timeout of the gossip leave message.
const gossipLeaveTimeout = 2 * time.Second

// gossipSession is the gossip of one incarnation. If gossip cannot start, for example because its port is taken, the
// node still works but learns of changes later.
type gossipSession struct {
	s *membership
	g *gossip.Gossip // nil if gossip did not start
}

func (s *membership) startGossip(id protocol.NodeID) *gossipSession {
	out := &gossipSession{s: s}
	defer s.gossip.Store(out)
	c := s.cfg.Gossip
	if c.Bind == "" {
		return out
	}
	var keys [][]byte
	if c.Keys != nil {
		keys = c.Keys()
	}
	for try := 1; ; try++ {
		g, err := gossip.Start(s.ctx, gossip.Config{
			ID:        id.String(),
			Bind:      c.Bind,
			Advertise: c.Advertise,
			Join:      c.Join,
			Keys:      keys,
			KeysNow:   c.Keys,
			Cluster:   c.Cluster,
			Meta:      s.meta(s.node.snapshot.Load().view.Version, false),
			Logger:    s.log,
		})
		if err == nil {
			out.g = g
			return out
		}
		if errors.Is(err, gossip.ErrConfig) {
			s.ready(fmt.Errorf("%w: %w", ErrConfig, err)) // a retry would fail too
		}
		if s.ctx.Err() != nil || try == 5 || errors.Is(err, gossip.ErrConfig) {
			s.log.Error("failed to start gossip", slog.Any("error", err))
			return out
		}
		select {
		case <-time.After(time.Duration(try) * 100 * time.Millisecond):
		case <-s.ctx.Done():
		}
	}
}

func (s *membership) stopGossip(g *gossipSession) {
	if g.g == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), gossipLeaveTimeout)
	defer cancel()
	if !s.abandoned.Load() {
		if err := g.g.Leave(ctx); err != nil {
			s.log.Debug("failed to announce the leave by gossip", slog.Any("error", err))
		}
	}
	if err := g.g.Stop(); err != nil {
		s.log.Warn("gossip did not stop cleanly", slog.Any("error", err))
	}
}

// changed is signaled when gossip has news. It is nil without gossip.
func (g *gossipSession) changed() <-chan struct{} {
	if g.g == nil {
		return nil
	}
	return g.g.Changed()
}

// announce publishes this node's metadata.
func (g *gossipSession) announce(view int64, draining bool) {
	if g.g != nil {
		g.g.SetMeta(g.s.meta(view, draining))
	}
}

// members returns gossip's member list, or nil without gossip.
func (g *gossipSession) members() []gossip.Member {
	if g == nil || g.g == nil {
		return nil
	}
	return g.g.Members()
}

func (s *membership) meta(view int64, draining bool) gossip.Meta {
	var roles []string
	if s.cfg.API != "" {
		roles = append(roles, "gateway")
	}
	if !s.cfg.Routes {
		roles = append(roles, "host")
	}
	if s.cfg.IsWorker {
		roles = append(roles, "worker")
	}
	return gossip.Meta{
		Actors:   s.addr,
		API:      s.cfg.API,
		Roles:    roles,
		Zone:     s.cfg.Zone,
		Version:  s.cfg.Version,
		Format:   s.cfg.Format,
		Slots:    s.offeredSlots(),
		HasModel: s.cfg.HasModel != nil && s.cfg.HasModel(),
		Draining: draining,
		Healthy:  s.stats.healthy(),
		Load:     s.load(),
		View:     view,

		Memory:      s.workingSet.Load(),
		MemoryLimit: s.cfg.MemoryLimit,
	}
}

// postGossipHints tells the state machine which members may have failed, and whether any has a later view.
func (l *incarnation) postGossipHints() {
	view := l.m.View()
	for _, m := range l.gossip.members() {
		if m.Meta.View > view.Version {
			l.s.observeVersion(m.Meta.View)
		}
		id, err := protocol.ParseNodeID(m.ID)
		if err != nil || id == l.id {
			continue
		}
		if member, ok := view.Find(id); ok && member.State.Active() {
			l.step(protocol.Suspected{Node: id, Gone: m.State != gossip.Alive})
		}
	}
}
