package protocol

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/buraksezer/consistent"
	"github.com/cespare/xxhash/v2"
)

// ring is the library's hash ring, from which tables are read. It is not safe for concurrent use, and is unusable after
// an error.
type ring struct {
	lib     *consistent.Consistent
	members []*ringMember // ascending by name
}

// newRing builds a ring; the members must be sorted and valid.
func newRing(cfg TableConfig, sorted []string) (*ring, error) {
	r := &ring{members: make([]*ringMember, len(sorted))}
	all := make([]consistent.Member, len(sorted))
	for i, name := range sorted {
		r.members[i] = newRingMember(name)
		all[i] = r.members[i]
	}
	err := recoverRingPanic(func() {
		r.lib = consistent.New(all, consistent.Config{
			Hasher:            points{},
			PartitionCount:    cfg.Partitions,
			ReplicationFactor: cfg.Replication,
			Load:              cfg.Load,
		})
	})
	return r, err
}

// recoverRingPanic converts the library's panic, when no member has capacity for a partition, into an error. Validation
// makes that unreachable for every size tested, but a panic would crash the node.
func recoverRingPanic(f func()) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: %v", ErrMembers, r)
		}
	}()
	f()
	return nil
}

// follow adds and removes members until they equal sorted, which must be valid. The ring then equals that of [newRing]:
// it consists of the members' points in any order, and partitions are redistributed from the first. (A collision of two
// points would break that. Among the million points of a thousand members, its probability is 1 in 37 million.)
func (r *ring) follow(sorted []string) error {
	return recoverRingPanic(func() {
		next := make([]*ringMember, 0, len(sorted))
		for _, name := range sorted { // add before removing, so that the ring is never empty
			at, there := r.index(name)
			if there {
				next = append(next, r.members[at])
				continue
			}
			m := newRingMember(name)
			next = append(next, m)
			r.lib.Add(m)
		}
		for _, m := range r.members {
			if _, stays := slices.BinarySearch(sorted, m.name); !stays {
				r.lib.Remove(m.key)
			}
		}
		r.members = next
	})
}

// distance is how many members [ring.follow] would add and remove.
func (r *ring) distance(sorted []string) int {
	kept := 0
	for _, name := range sorted {
		if _, there := r.index(name); there {
			kept++
		}
	}
	return len(sorted) - kept + len(r.members) - kept
}

func (r *ring) index(name string) (int, bool) {
	return slices.BinarySearchFunc(r.members, name, func(m *ringMember, name string) int {
		return strings.Compare(m.name, name)
	})
}

// table reads the owners from the ring.
func (r *ring) table(partitions int) (*Table, error) {
	t := &Table{members: make([]string, len(r.members)), owners: make([]uint16, partitions)}
	for i, m := range r.members {
		t.members[i] = m.name
		m.at = uint16(i) // i < members <= partitions <= 65535
	}
	for p := range t.owners {
		m, ok := r.lib.GetPartitionOwner(p).(*ringMember)
		if !ok {
			return nil, fmt.Errorf("%w: partition %d has no owner", ErrMembers, p)
		}
		t.owners[p] = m.at
	}
	return t, nil
}

// ringMember is a member on the ring.
type ringMember struct {
	name string
	key  string
	at   uint16 // index among the members of the table being read
}

// newRingMember creates the prefix of the member's ring keys. The library appends "0", "1" …, so "node-1" at 10 and
// "node-11" at 0 would collide. The '#', which names cannot contain, separates them.
func newRingMember(name string) *ringMember { return &ringMember{name: name, key: name + "#"} }

// String is the prefix of the member's ring keys.
func (m *ringMember) String() string { return m.key }

// stride is 2^64 divided by the golden ratio, made odd.
const stride = 0x9E3779B97F4A7C15

// points is the hash function of the ring, pinned as part of the algorithm.
//
// A member's points are the XXH64 of its keys, seed 0. A partition lies at a multiple of stride, so any run of
// partitions is spread evenly over the ring. An arc thus holds partitions in proportion to its length, which random
// points would do only roughly, and each band moves an equal share.
type points struct{}

// Sum64 returns the point of a key. A partition's key is 8 bytes little-endian; a member's key contains no zero byte.
func (points) Sum64(b []byte) uint64 {
	if len(b) == 8 && b[7] == 0 {
		return binary.LittleEndian.Uint64(b) * stride
	}
	return xxhash.Sum64(b)
}
