package protocol

import (
	"cmp"
	"math"
	"slices"
	"strconv"
)

// Successors returns the names of up to n members that would own a grain one after the other, if its owner and then each
// of them failed. They are the next members on the ring. The table deviates from the ring only for a member that has
// reached its load bound, and a wrong guess only costs a load.
//
// It takes about 50 µs for each member, where a table for each combination of failures would take seconds.
func Successors(cfg TableConfig, v View, id Identity, owner string, n int) []string {
	partition := id.Hash() % uint64(cfg.Partitions)

	// A draining member is about to leave, and a joining one is about to take its share.
	names := slices.DeleteFunc(v.owners(Joining), func(name string) bool { return name == owner })
	distances := make(map[string]uint64, len(names))
	for _, name := range names {
		distances[name] = distanceOnRing(cfg, partition*stride, name)
	}

	// A grain that was moved on its own falls back to where its tenant was relocated.
	for _, o := range v.Overrides {
		if o.Tenant == id.Tenant && o.Grain.IsZero() {
			distances[o.Node] = 0
		}
	}

	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(distances[a], distances[b]) })
	return names[:min(n, len(names))]
}

// distanceOnRing returns how far after a point the next point of a member lies.
func distanceOnRing(cfg TableConfig, from uint64, member string) uint64 {
	key := []byte(newRingMember(member).key)
	prefix := len(key)

	nearest := uint64(math.MaxUint64)
	for i := range cfg.Replication {
		key = strconv.AppendInt(key[:prefix], int64(i), 10)
		nearest = min(nearest, points{}.Sum64(key)-from) // the difference wraps around, as the ring does
	}
	return nearest
}
