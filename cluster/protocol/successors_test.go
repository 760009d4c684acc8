package protocol_test

import (
	"fmt"
	"slices"
	"testing"

	"granary.dev/granary/cluster/protocol"
)

func TestSuccessorsAreTheNextOwners_A11(t *testing.T) {
	cfg := protocol.DefaultTableConfig()
	tables := protocol.NewTables(cfg, 32)
	ownerIn := func(v protocol.View, id protocol.Identity) protocol.NodeID {
		place, err := protocol.NewPlacement(v, tables)
		if err != nil {
			t.Fatal(err)
		}
		owner, _ := place.Owner(id)
		return owner
	}

	all := protocol.View{Version: 1, Overrides: []protocol.Override{{Tenant: "moved", Node: "n2"}}}
	for i := range 4 {
		id := protocol.NodeID{Name: fmt.Sprint("n", i), Boot: "b"}
		all.Members = append(all.Members, protocol.Member{NodeID: id, State: protocol.Live})
	}

	for i := range 60 {
		id := protocol.Identity{Kind: "kb", Tenant: []string{"acme", "moved"}[i%2], ID: fmt.Sprint("kb", i)}
		var want []string
		for v := all; len(want) < 2; {
			v = v.Settled(protocol.Member{NodeID: ownerIn(v, id), State: protocol.Dead})
			want = append(want, ownerIn(v, id).Name)
		}

		if got := protocol.Successors(cfg, all, id, ownerIn(all, id).Name, 2); !slices.Equal(got, want) {
			t.Errorf("%v: successors %v, next owners %v", id, got, want)
		}
	}

	all.Members[1].State, all.Members[2].State = protocol.Draining, protocol.Dead
	got := protocol.Successors(cfg, all, protocol.Identity{Kind: "kb", Tenant: "moved", ID: "kb"}, "n0", 9)
	if slices.Sort(got); !slices.Equal(got, []string{"n3"}) {
		t.Errorf("successors among leaving members: %v", got)
	}
}
