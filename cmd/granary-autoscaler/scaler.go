package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"
)

// cluster is what the scaler asks of Granary.
type cluster interface {
	plan(ctx context.Context, sizes []size) ([]decision, error)
	nodes(ctx context.Context) (map[string]node, error)
	drain(ctx context.Context, name string) error
}

// runner is what runs the instances.
type runner interface {
	replicas(ctx context.Context, w workload) (int, error)
	scale(ctx context.Context, w workload, from, to int) error
}

// scaler carries out the plan of a cluster.
type scaler struct {
	cluster   cluster
	runner    runner // nil: only tell
	dry       bool
	workloads map[group]workload
	bounds    map[group]bounds
	log       *slog.Logger
	count     *counts
	poll      time.Duration // between two looks at a node that is drained
	patience  time.Duration // for it, in one round

	asked   map[workload]int       // replicas at the last look
	changed map[workload]time.Time // when that number was changed last; missing: nobody knows
	parted  map[string]bool        // nodes that had left the cluster at the last look, and still ran
	told    map[group]string       // of the last plan
}

// look asks for the plan and carries it out.
func (s *scaler) look(ctx context.Context) error {
	replicas, err := s.read(ctx)
	if err != nil {
		return err
	}
	plan, err := s.cluster.plan(ctx, s.sizes(replicas))
	if err != nil {
		return err
	}
	targets := s.targets(plan)
	var errs []error
	// What grows comes first: to drain a node may take a while.
	for _, grow := range []bool{true, false} {
		for _, w := range slices.SortedFunc(maps.Keys(replicas), func(a, b workload) int {
			return strings.Compare(a.String(), b.String())
		}) {
			n, to := replicas[w], targets[w]
			if to == 0 {
				to = n // the cluster says nothing of it
			}
			switch {
			case grow && to > n:
				errs = append(errs, s.scale(ctx, w, n, to))
			case !grow && to <= n:
				errs = append(errs, s.shrink(ctx, w, n, to))
			}
		}
	}
	return errors.Join(errs...)
}

// read tells how many instances were asked for, and notes changes.
func (s *scaler) read(ctx context.Context) (map[workload]int, error) {
	out := make(map[workload]int)
	if s.runner == nil {
		return out, nil
	}
	for _, w := range s.workloads {
		n, err := s.runner.replicas(ctx, w)
		if err != nil {
			return nil, err
		}
		if was, known := s.asked[w]; known && was != n {
			s.changed[w] = time.Now()
		}
		out[w], s.asked[w] = n, n
	}
	return out, nil
}

// sizes is what the cluster is told.
func (s *scaler) sizes(replicas map[workload]int) []size {
	var out []size
	for _, g := range []group{api, processing, vectorSearch} {
		w, known := s.workloads[g]
		if !known {
			continue
		}
		z := size{Group: g, Instances: replicas[w], Least: s.bounds[g].least, Most: s.bounds[g].most}
		if at, ok := s.changed[w]; ok {
			z.UnchangedFor = fmt.Sprintf("%.0fs", time.Since(at).Seconds())
		}
		out = append(out, z)
	}
	return out
}

// targets gives each workload the largest target of the groups that it runs.
func (s *scaler) targets(plan []decision) map[workload]int {
	out := make(map[workload]int)
	for _, d := range plan {
		if text := fmt.Sprint(d.Instances, d.Target, codes(d)); s.told[d.Group] != text {
			s.told[d.Group] = text
			s.log.Info("planned", "group", d.Group, "instances", d.Instances, "target", d.Target, "why", d.why())
		}
		s.count.planned(d)
		w, known := s.workloads[d.Group]
		if !known && d.SharedWith != "" {
			w, known = s.workloads[d.SharedWith]
		}
		if known {
			out[w] = max(out[w], d.Target)
		}
	}
	return out
}

func codes(d decision) (out []string) {
	for _, r := range d.Reasons {
		out = append(out, r.Reason)
	}
	return out
}

// scale asks for another number of instances.
func (s *scaler) scale(ctx context.Context, w workload, from, to int) error {
	if s.dry {
		s.log.Info("would scale", "what", w, "from", from, "to", to)
		return nil
	}
	if err := s.runner.scale(ctx, w, from, to); err != nil {
		return err
	}
	s.log.Info("scaled", "what", w, "from", from, "to", to)
	s.count.scaled(w, to > from)
	s.asked[w] = to
	if to > from {
		s.changed[w] = time.Now()
	}
	return nil
}

// shrink removes instances. Kubernetes removes the last pod of a StatefulSet: its node gives its
// knowledge bases away before, and there is one at a time. Pods of a Deployment do so when they
// are told to end.
func (s *scaler) shrink(ctx context.Context, w workload, n, to int) error {
	if w.resource != "statefulsets" || w == s.workloads[vectorSearch] {
		if to == n {
			return nil
		}
		defer func() { s.changed[w] = time.Now() }()
		return s.scale(ctx, w, n, to)
	}
	last := fmt.Sprintf("%s-%d", w.name, n-1)
	nodes, err := s.cluster.nodes(ctx)
	if err != nil {
		return err
	}
	at, known := nodes[last]
	parted := at.state == left && at.alive
	switch {
	case to == n && (!parted || !s.parted[last]):
		// One that was drained and still runs at the next look, too, is of no use to anybody; it
		// comes back when it is started again.
		s.parted = map[string]bool{last: parted}
		return nil
	case s.dry:
		return s.scale(ctx, w, n, n-1)
	case known && (at.state == live || at.state == draining):
		if err := s.drained(ctx, last, at); err != nil || ctx.Err() != nil {
			return err
		}
	case at.state == joining:
		return nil
	}
	s.parted = nil
	if err := s.scale(ctx, w, n, n-1); err != nil {
		return err
	}
	if n-1 <= to {
		s.changed[w] = time.Now()
	}
	return nil
}

// errDraining says that a node has not left yet; the next look goes on with it.
var errDraining = errors.New("a node is still draining")

// drained lets a node leave, and waits for it.
func (s *scaler) drained(ctx context.Context, name string, at node) error {
	if at.state == live {
		s.log.Info("draining node", "node", name)
		if err := s.cluster.drain(ctx, name); err != nil {
			return err
		}
	}
	for end := time.Now().Add(s.patience); time.Now().Before(end); {
		nodes, err := s.cluster.nodes(ctx)
		if err != nil {
			return err
		}
		if now := nodes[name]; now.state != live && now.state != draining {
			return nil
		}
		select {
		case <-time.After(s.poll):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return errDraining
}
