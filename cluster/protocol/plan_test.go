package protocol_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/cluster/protocol"
)

func TestPlanMovesFewTenantsForAReason_B2_B3(t *testing.T) {
	const cool = time.Minute
	node := func(name string, load float64) protocol.Candidate {
		return protocol.Candidate{Node: name, Healthy: true, Load: load, Latency: time.Millisecond}
	}
	sick := func(c protocol.Candidate) protocol.Candidate { c.Healthy = false; return c }
	own := func(name string, load float64) protocol.Hosted {
		return protocol.Hosted{Tenant: name, Load: load, Placed: time.Hour}
	}
	guest := func(name, home string, load float64) protocol.Hosted {
		return protocol.Hosted{Tenant: name, Home: home, Load: load, Placed: time.Hour}
	}
	fresh := func(h protocol.Hosted) protocol.Hosted { h.Placed = cool - 1; return h }
	near := func(h protocol.Hosted, at string) protocol.Hosted {
		h.Locality = map[string]float64{at: 1}
		return h
	}
	for name, c := range map[string]struct {
		nodes   []protocol.Candidate
		tenants []protocol.Hosted
		want    []string
	}{
		"below the threshold":             {[]protocol.Candidate{node("a", 0.79), node("b", 0)}, []protocol.Hosted{own("t", 0.3)}, nil},
		"the lightest that is enough":     {[]protocol.Candidate{node("a", 0.9), node("b", 0)}, []protocol.Hosted{own("big", 0.5), own("mid", 0.2), own("low", 0.05)}, []string{"mid>b OVERLOADED"}},
		"else the heaviest":               {[]protocol.Candidate{node("a", 1.1), node("b", 0)}, []protocol.Hosted{own("x", 0.1), own("y", 0.2), own("z", 0.15)}, []string{"y>b OVERLOADED", "z>b OVERLOADED"}},
		"at most two at a time":           {[]protocol.Candidate{node("a", 1.5), node("b", 0)}, []protocol.Hosted{own("x", 0.1), own("y", 0.1), own("z", 0.1)}, []string{"x>b OVERLOADED", "y>b OVERLOADED"}},
		"a giant stays, others go":        {[]protocol.Candidate{node("a", 1), node("b", 0.1)}, []protocol.Hosted{own("giant", 0.85), own("x", 0.1), own("y", 0.05)}, []string{"x>b OVERLOADED", "y>b OVERLOADED"}},
		"it counts what it has moved":     {[]protocol.Candidate{node("a", 1.2), node("b", 0), node("c", 0.1)}, []protocol.Hosted{own("x", 0.3), own("y", 0.3)}, []string{"x>b OVERLOADED", "y>c OVERLOADED"}},
		"others have no room":             {[]protocol.Candidate{node("a", 0.95), node("b", 0.55)}, []protocol.Hosted{own("x", 0.1)}, nil},
		"what just came stays":            {[]protocol.Candidate{node("a", 0.95), node("b", 0)}, []protocol.Hosted{fresh(own("x", 0.2)), own("y", 0.1)}, []string{"y>b OVERLOADED"}},
		"what costs nothing stays":        {[]protocol.Candidate{node("a", 0.95), node("b", 0)}, []protocol.Hosted{own("x", 0)}, nil},
		"where the data is":               {[]protocol.Candidate{node("a", 0.95), node("b", 0), node("c", 0.2)}, []protocol.Hosted{near(own("x", 0.2), "c")}, []string{"x>c OVERLOADED"}},
		"a sick node gives all":           {[]protocol.Candidate{sick(node("a", 0.1)), node("b", 0.3)}, []protocol.Hosted{own("x", 0), fresh(own("y", 0.1))}, []string{"y>b SICK", "x>b SICK"}},
		"a sick node, others full":        {[]protocol.Candidate{sick(node("a", 0.1)), node("b", 0.9)}, []protocol.Hosted{own("x", 0.1)}, []string{"x>b SICK"}},
		"not to a sick one":               {[]protocol.Candidate{node("a", 0.95), sick(node("b", 0))}, []protocol.Hosted{own("x", 0.2)}, nil},
		"home has room":                   {[]protocol.Candidate{node("a", 0.3), node("b", 0.4)}, []protocol.Hosted{guest("x", "b", 0.19), guest("y", "b", 0.1)}, []string{"y<b HOME"}},
		"home would be full again":        {[]protocol.Candidate{node("a", 0.3), node("b", 0.45)}, []protocol.Hosted{guest("x", "b", 0.16)}, nil},
		"home is sick":                    {[]protocol.Candidate{node("a", 0.3), sick(node("b", 0))}, []protocol.Hosted{guest("x", "b", 0.1)}, nil},
		"home, but it just came":          {[]protocol.Candidate{node("a", 0.3), node("b", 0)}, []protocol.Hosted{fresh(guest("x", "b", 0.1))}, nil},
		"overloaded, the guest goes":      {[]protocol.Candidate{node("a", 0.85), node("b", 0.2)}, []protocol.Hosted{guest("x", "b", 0.1)}, []string{"x<b OVERLOADED"}},
		"the table has it here":           {[]protocol.Candidate{node("a", 0.3), node("b", 0)}, []protocol.Hosted{own("x", 0.1)}, nil},
		"another is worse and goes first": {[]protocol.Candidate{node("a", 0.9), node("b", 0.1), node("z", 0.95)}, []protocol.Hosted{own("x", 0.2)}, nil},
		"each has a node of its own":      {[]protocol.Candidate{node("a", 0.9), node("b", 0.1), node("c", 0.3), node("z", 0.95)}, []protocol.Hosted{own("x", 0.2)}, []string{"x>c OVERLOADED"}},
		"it is no member":                 {[]protocol.Candidate{node("b", 0)}, []protocol.Hosted{own("x", 0.2)}, nil},
		"no measurement":                  {[]protocol.Candidate{node("a", 0.9), node("b", math.NaN())}, []protocol.Hosted{own("x", 0.2)}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			in := protocol.PlanInput{Node: "a", Candidates: c.nodes, Tenants: c.tenants, Most: 2, CoolDown: cool}
			var got []string
			for _, m := range protocol.PlanMoves(in) {
				arrow := map[bool]string{false: ">", true: "<"}[m.Back]
				got = append(got, m.Tenant+arrow+m.To+" "+m.Why)
				if m.From != "a" {
					t.Errorf("%+v is not from here", m)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Fatalf("moves %v, want %v", got, c.want)
			}
			slices.Reverse(in.Candidates)
			slices.Reverse(in.Tenants)
			if again := protocol.PlanMoves(in); len(again) != len(got) ||
				len(got) > 0 && again[0].Tenant != protocol.PlanMoves(in)[0].Tenant {
				t.Fatalf("in another order %v", again)
			}
		})
	}
}

func TestPlanReportsItsScores_B3(t *testing.T) {
	moves := protocol.PlanMoves(protocol.PlanInput{
		Node: "a",
		Candidates: []protocol.Candidate{
			{Node: "a", Healthy: true, Load: 0.9, Latency: 10 * time.Millisecond},
			{Node: "b", Healthy: true, Load: 0.1, Latency: 5 * time.Millisecond},
		},
		Tenants: []protocol.Hosted{{Tenant: "x", Load: 0.2, Locality: map[string]float64{"a": 0.5, "b": 0.25}}},
		Most:    1,
	})
	if len(moves) != 1 {
		t.Fatalf("moves %v", moves)
	}
	for _, c := range []struct{ got, want protocol.Score }{
		{moves[0].FromScore, protocol.Score{Total: 0.4*0.5 + 0.4*0.1, Locality: 0.5, Headroom: 0.1}},
		{moves[0].ToScore, protocol.Score{
			Total:    0.4*0.25 + 0.4*0.7 + 0.2*0.5,
			Locality: 0.25,
			Headroom: 0.7,
			Nearness: 0.5,
		}},
	} {
		for i, d := range []float64{c.got.Total - c.want.Total, c.got.Locality - c.want.Locality, c.got.Headroom - c.want.Headroom, c.got.Nearness - c.want.Nearness} {
			if math.Abs(d) > 1e-9 {
				t.Errorf("part %d of %+v, want %+v", i, c.got, c.want)
			}
		}
	}
}

// planSim is a cluster whose nodes all plan at the same moment, from loads that are one round old and up to
// 5% wrong.
type planSim struct {
	rng     *rand.Rand
	nodes   []string
	tenants []string
	home    map[string]string
	load    map[string]float64 // by tenant
	on      map[string]string  // overrides
	since   map[string]int     // the round in which each tenant last moved
	look    int
	seen    map[string]float64 // gossip
	moved   map[string]int
	perLook []int
}

const (
	lookEvery = 15 * time.Second
	coolDown  = 5 * time.Minute
)

func newPlanSim(seed uint64, nodes, tenants int) *planSim {
	w := &planSim{
		rng:   rand.New(rand.NewPCG(seed, 7)),
		nodes: names(nodes),
		home:  map[string]string{},
		load:  map[string]float64{},
		on:    map[string]string{},
		since: map[string]int{},
		moved: map[string]int{},
	}
	for i := range tenants {
		name := fmt.Sprintf("t%03d", i)
		w.tenants = append(w.tenants, name)
		w.home[name] = w.nodes[w.rng.IntN(nodes)]
		w.since[name] = -1000
	}
	return w
}

// demand gives tenants loads that fall off as 1/rank^1.1, shuffled, none above
// 0.4, for a mean load of the nodes.
func (w *planSim) demand(mean float64) {
	var sum float64
	tenants := slices.Clone(w.tenants)
	w.rng.Shuffle(len(tenants), func(i, j int) { tenants[i], tenants[j] = tenants[j], tenants[i] })
	for i, name := range tenants {
		w.load[name] = 1 / math.Pow(float64(i+5), 1.1)
		sum += w.load[name]
	}
	for name := range w.load {
		w.load[name] = min(0.4, w.load[name]/sum*mean*float64(len(w.nodes)))
	}
}

func (w *planSim) loads() map[string]float64 {
	out := make(map[string]float64)
	for name, home := range w.home {
		out[cmp.Or(w.on[name], home)] += w.load[name]
	}
	return out
}

// step lets every node plan once, and then applies the moves.
func (w *planSim) step() {
	hosted := make(map[string][]protocol.Hosted)
	for _, name := range w.tenants {
		h := protocol.Hosted{
			Tenant: name,
			Load:   w.load[name] * w.wrong(),
			Placed: time.Duration(w.look-w.since[name]) * lookEvery,
		}
		if w.on[name] != "" {
			h.Home = w.home[name]
		}
		node := cmp.Or(w.on[name], w.home[name])
		hosted[node] = append(hosted[node], h)
	}
	var moves []protocol.Move
	for _, node := range w.nodes {
		in := protocol.PlanInput{Node: node, Tenants: hosted[node], Most: 3, CoolDown: coolDown}
		for _, n := range w.nodes {
			in.Candidates = append(in.Candidates, protocol.Candidate{
				Node:    n,
				Healthy: true,
				Latency: time.Millisecond,
				Load:    w.seen[n] * w.wrong(),
			})
		}
		moves = append(moves, protocol.PlanMoves(in)...)
	}
	w.seen = w.loads()
	for _, m := range moves {
		w.since[m.Tenant] = w.look
		w.moved[m.Tenant]++
		w.on[m.Tenant] = m.To
		if m.Back {
			delete(w.on, m.Tenant)
		}
	}
	w.look++
	w.perLook = append(w.perLook, len(moves))
}

// wrong returns a random measurement error, as a factor.
func (w *planSim) wrong() float64 { return 0.95 + 0.1*w.rng.Float64() }

func (w *planSim) fullest() (most float64) {
	for _, l := range w.loads() {
		most = max(most, l)
	}
	return most
}

// Ten nodes host three hundred tenants with skewed loads. Within minutes no node is overloaded, and moves
// stop. When demand falls, all tenants return to their default nodes without oscillating.
func TestPlansOfManyNodesConverge_B3(t *testing.T) {
	const hour = int(time.Hour / lookEvery)
	overloads, total := 0, 0
	for seed := range uint64(8) {
		w := newPlanSim(seed, 10, 300)
		w.demand(0.55)
		w.seen = w.loads()
		before := w.fullest()
		if before > 0.8 {
			overloads++
		}
		for range hour {
			w.step()
		}
		quick, late := sum(w.perLook[:hour/4]), sum(w.perLook[hour/2:])
		if most := w.fullest(); most >= 0.84 { // 0.8 plus the measurement error
			t.Errorf("seed %d: a node is at %.2f after an hour, %.2f before", seed, most, before)
		}
		if late > 2 {
			t.Errorf("seed %d: %d moves in the second half hour: %v", seed, late, w.perLook)
		}
		for name, n := range w.moved {
			if n > 3 {
				t.Errorf("seed %d: %s moved %d times in an hour", seed, name, n)
			}
		}
		w.demand(0.2)
		for range hour {
			w.step()
		}
		if len(w.on) > 0 || sum(w.perLook[2*hour-hour/4:]) > 0 {
			t.Errorf("seed %d: %d tenants are still away in a quiet cluster, %d moves at the end",
				seed, len(w.on), sum(w.perLook[2*hour-hour/4:]))
		}
		total += quick
		t.Logf("seed %d: fullest %.2f, then %.2f; %d moves in 15 min, %d in the last half hour",
			seed, before, w.fullest(), quick, late)
	}
	if overloads < 5 || total == 0 {
		t.Errorf("only %d of 8 clusters had something to do, %d moves", overloads, total)
	}
}

func sum(v []int) (s int) {
	for _, x := range v {
		s += x
	}
	return s
}
