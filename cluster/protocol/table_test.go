package protocol_test

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"granary.dev/granary/cluster/protocol"
)

var update = flag.Bool("update", false, "write the golden file anew; only when the algorithm's name changes too")

const goldenFile = "testdata/partition_table.json"

// golden pins what every node of every release must compute.
type golden struct {
	Fingerprint string
	Identities  map[string]goldenIdentity
	Tables      []goldenTable
}

type goldenIdentity struct {
	Hash      string // XXH64 in hex
	Partition int
}

type goldenTable struct {
	Partitions, Replication int
	Members                 []string
	Owners                  []int  `json:",omitempty"` // partition → index into Members, of small tables
	Digest                  string // SHA-256 of the owners as text
}

// small is quick to compute and to read; the rules are the same.
var small = protocol.TableConfig{Partitions: 1021, Replication: 40, Load: 1.23}

func TestPartitionTableEqualsGoldenVectors_A3_INV11(t *testing.T) {
	got := computeGolden(t)
	if *update {
		b, err := json.Marshal(got)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(goldenFile, append(b, '\n'), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	b, err := os.ReadFile(goldenFile)
	if err != nil {
		t.Fatal(err)
	}
	var want golden
	if err := json.Unmarshal(b, &want); err != nil {
		t.Fatal(err)
	}
	if got.Fingerprint != want.Fingerprint {
		t.Errorf("fingerprint %s, want %s", got.Fingerprint, want.Fingerprint)
	}
	for text, id := range want.Identities {
		if got.Identities[text] != id {
			t.Errorf("%s: %+v, want %+v", text, got.Identities[text], id)
		}
	}
	for i, table := range want.Tables {
		if !slices.Equal(got.Tables[i].Owners, table.Owners) || got.Tables[i].Digest != table.Digest {
			t.Errorf("table of %d partitions on %v differs from the golden one", table.Partitions, table.Members)
		}
	}
}

func computeGolden(t *testing.T) golden {
	t.Helper()
	fp, err := protocol.Fingerprint(protocol.DefaultTableConfig())
	if err != nil {
		t.Fatal(err)
	}
	g := golden{Fingerprint: fp, Identities: map[string]goldenIdentity{}}
	for _, cfg := range []protocol.TableConfig{small, protocol.DefaultTableConfig()} {
		for _, n := range []int{1, 3, 12} {
			table := mustTable(t, cfg, names(n))
			gt := goldenTable{Partitions: cfg.Partitions, Replication: cfg.Replication, Members: table.Members()}
			for p := range table.Partitions() {
				gt.Owners = append(gt.Owners, table.Index(table.Owner(p)))
			}
			gt.Digest = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, gt.Owners)))
			if cfg != small {
				gt.Owners = nil
			}
			g.Tables = append(g.Tables, gt)
		}
	}
	table := mustTable(t, protocol.DefaultTableConfig(), names(3))
	for _, id := range []protocol.Identity{
		{Kind: "tenant", Tenant: "acme", ID: "acme"},
		{Kind: "kb", Tenant: "acme", ID: "handbook"},
		{Kind: "kb", Tenant: "0198c3f0-7e5a-7bd4-9a21-0f2d7c8e1a44", ID: "0198c3f0-7e5a-7bd4-9a21-0f2d7c8e1a45"},
	} {
		g.Identities[id.String()] = goldenIdentity{
			Hash:      fmt.Sprintf("%016x", id.Hash()),
			Partition: table.Partition(id.Hash()),
		}
	}
	return g
}

func TestTableDoesNotDependOnTheOrderOfMembers_INV11(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	members := names(17)
	want := owners(mustTable(t, small, members))
	for range 10 {
		rng.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
		if got := owners(mustTable(t, small, members)); !slices.Equal(got, want) {
			t.Fatalf("another order %v gives another table", members)
		}
	}
}

func TestNoMemberOwnsMoreThanAQuarterAboveTheMean_A3_P6(t *testing.T) {
	cfg := protocol.DefaultTableConfig()
	most := func(n int) int { return int(math.Ceil(float64(cfg.Partitions/n) * cfg.Load)) }
	for n := 1; n <= 1000; n++ { // the library's bound, whatever the members are called
		if mean := float64(cfg.Partitions) / float64(n); float64(most(n)) > 1.25*mean {
			t.Errorf("%d members: %d partitions are allowed, %.4f times the mean", n, most(n), float64(most(n))/mean)
		}
	}
	cfg.Replication = 20 // so few that the bound is needed
	for _, n := range []int{1, 2, 3, 4, 5, 6, 7, 8, 10, 16, 30, 60, 100, 250} {
		counts := map[string]int{}
		for _, owner := range owners(mustTable(t, cfg, names(n))) {
			counts[owner]++
		}
		for member, c := range counts {
			if c > most(n) {
				t.Errorf("%d members: %s owns %d partitions, at most %d are allowed", n, member, c, most(n))
			}
		}
	}
}

// What must move when a member comes or goes is that member's share. Bounded
// loads may move more, between others; with the defaults they do not.
func TestJoinAndLeaveMoveAtMostATenthMoreThanTheShare_A3_P6(t *testing.T) {
	cfg := protocol.DefaultTableConfig()
	for _, n := range []int{2, 3, 4, 6, 10, 20} {
		all := names(n)
		full := owners(mustTable(t, cfg, all))
		for _, who := range []int{0, n / 2, n - 1} {
			rest := owners(mustTable(t, cfg, slices.Delete(slices.Clone(all), who, who+1)))
			moved, others := 0, 0
			for p := range full {
				if full[p] != rest[p] {
					moved++
					if full[p] != all[who] {
						others++
					}
				}
			}
			ideal := float64(cfg.Partitions) / float64(n)
			t.Logf("%s of %d comes or goes: %.3f of the ideal, %d between others",
				all[who], n, float64(moved)/ideal, others)
			if ratio := float64(moved) / ideal; ratio < 0.9 || ratio > 1.1 {
				t.Errorf("%s of %d comes or goes: %d partitions move, the ideal is %.0f", all[who], n, moved, ideal)
			}
		}
	}
}

func TestChangedRingGivesTheTableOfAFreshOne_INV11(t *testing.T) {
	cfg := protocol.TableConfig{Partitions: 4093, Replication: 20, Load: 1.23}
	tables := protocol.NewTables(cfg, 2)
	rng := rand.New(rand.NewPCG(3, 4))
	in, pool := names(60), names(90)
	for step := range 40 {
		in = slices.DeleteFunc(in, func(string) bool { return rng.IntN(20) == 0 })
		for range rng.IntN(6) {
			in = append(in, pool[rng.IntN(len(pool))])
		}
		slices.Sort(in)
		in = slices.Compact(in)
		changed, err := tables.Of(in)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(owners(changed), owners(mustTable(t, cfg, in))) {
			t.Fatalf("step %d: the table of %d members depends on those before", step, len(in))
		}
	}
}

func TestNamesThatExtendEachOtherShareTheLoad(t *testing.T) {
	// Without a mark after the name, thirty of the forty points of node-1 are
	// also points of node-11 to node-13. The loose load keeps the bound from
	// hiding it.
	table, err := protocol.NewTable(protocol.TableConfig{Partitions: 1021, Replication: 40, Load: 4}, names(13))
	if err != nil {
		t.Fatal(err)
	}
	own := 0
	for _, owner := range owners(table) {
		if owner == "node-1" {
			own++
		}
	}
	if mean := table.Partitions() / 13; own < mean/2 {
		t.Errorf("node-1 owns %d partitions, the mean is %d", own, mean)
	}
}

func TestNewTableRefusesWhatTheRingCannotBuild(t *testing.T) {
	cfg := protocol.DefaultTableConfig()
	with := func(edit func(*protocol.TableConfig)) protocol.TableConfig {
		c := cfg
		edit(&c)
		return c
	}
	cases := map[string]struct {
		cfg     protocol.TableConfig
		members []string
		want    error
	}{
		"no members":       {cfg, nil, protocol.ErrMembers},
		"a name twice":     {cfg, []string{"a", "b", "a"}, protocol.ErrMembers},
		"an empty name":    {cfg, []string{""}, protocol.ErrMembers},
		"a ring mark":      {cfg, []string{"a#1"}, protocol.ErrMembers},
		"too many members": {small, names(small.Partitions + 1), protocol.ErrMembers},
		"no partitions": {
			with(func(c *protocol.TableConfig) { c.Partitions = 0 }),
			names(1),
			protocol.ErrTableConfig,
		},
		"no replication": {
			with(func(c *protocol.TableConfig) { c.Replication = 0 }),
			names(1),
			protocol.ErrTableConfig,
		},
		"load of 1.0": {with(func(c *protocol.TableConfig) { c.Load = 1 }), names(2), protocol.ErrTableConfig},
		"load not number": {
			with(func(c *protocol.TableConfig) { c.Load = math.NaN() }),
			names(2),
			protocol.ErrTableConfig,
		},
		// One point each: the search gives up before it reaches the last one.
		"no room found": {
			protocol.TableConfig{Partitions: 3, Replication: 1, Load: 1.25},
			[]string{"a1", "b1"},
			protocol.ErrMembers,
		},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			if _, err := protocol.NewTable(c.cfg, c.members); !errors.Is(err, c.want) {
				t.Fatalf("NewTable() error = %v, want %v", err, c.want)
			}
		})
	}
}

func TestFingerprintChangesWithEveryRule_INV11(t *testing.T) {
	seen := map[string]bool{}
	for _, cfg := range []protocol.TableConfig{
		protocol.DefaultTableConfig(),
		{Partitions: 65519, Replication: 1000, Load: 1.23},
		{Partitions: 65521, Replication: 999, Load: 1.23},
		{Partitions: 65521, Replication: 1000, Load: 1.25},
	} {
		fp, err := protocol.Fingerprint(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if seen[fp] {
			t.Errorf("%+v shares its fingerprint %s", cfg, fp)
		}
		seen[fp] = true
	}
}

func BenchmarkNewTable(b *testing.B) {
	for _, n := range []int{1, 3, 10, 30} {
		b.Run(fmt.Sprintf("members=%d", n), func(b *testing.B) {
			members := names(n)
			for b.Loop() {
				if _, err := protocol.NewTable(protocol.DefaultTableConfig(), members); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func mustTable(t *testing.T, cfg protocol.TableConfig, members []string) *protocol.Table {
	t.Helper()
	table, err := protocol.NewTable(cfg, members)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func owners(table *protocol.Table) []string {
	out := make([]string, table.Partitions())
	for p := range out {
		out[p] = table.Owner(p)
	}
	return out
}

func names(n int) []string {
	out := make([]string, n)
	for i := range out {
		out[i] = fmt.Sprintf("node-%d", i+1)
	}
	return out
}
