package cache

import (
	"fmt"
	"testing"
)

func always(string) bool { return true }

func TestGroupIsInvalidatedAsAWhole_D1(t *testing.T) {
	c := open(t, 1<<20)
	first, second := c.Group(Answers, "acme", "notes"), c.Group(Answers, "acme", "notes")
	for _, g := range []*Group{first, second} {
		g.Put("to how", 100, "how", "ever")
		g.Put("to why", 100, "why")
	}
	if v, ok := Find(first, always, "how", "ever"); !ok || v != "to how" {
		t.Errorf("%q, %t", v, ok)
	}
	if _, ok := Find(first, always, "howe", "ver"); ok {
		t.Error("another question has the same answer")
	}
	if _, ok := Find(first, func(v string) bool { return v != "to why" }, "why"); ok {
		t.Error("what does not hold any more is found")
	}
	first.End()
	first.Put("too late", 100, "when") // by a search that was in flight
	for _, asked := range [][]string{{"how", "ever"}, {"why"}, {"when"}} {
		if v, ok := Find(first, always, asked...); ok {
			t.Errorf("%q is still there", v)
		}
	}
	if _, ok := Find(second, always, "why"); !ok {
		t.Error("the other group is forgotten, too")
	}
	if s := c.Stats().Answers; s != (Counts{Hits: 2, Misses: 5}) {
		t.Errorf("%+v", s)
	}
	second.End()
	if b := c.Stats().Bytes; b != 0 {
		t.Errorf("%d bytes are left", b)
	}
}

func TestGroupKeyListIsBounded(t *testing.T) {
	c := open(t, 1<<30)
	g := c.Group(Answers, "acme", "notes")
	for i := range 3*maxGroup + 1 {
		g.Put("", 0, fmt.Sprint(i))
	}
	if b, most := c.Stats().Bytes, int64(maxGroup*entryOverhead); len(g.keys) > maxGroup || b > most {
		t.Errorf("%d keys, %d bytes", len(g.keys), b)
	}
	g.End()
	if b := c.Stats().Bytes; b != 0 {
		t.Errorf("%d bytes are left", b)
	}
}

func TestNilCacheHasNoGroups(t *testing.T) {
	var none *Cache
	g := none.Group(Answers, "acme", "notes")
	g.Put("to how", 100, "how")
	if _, ok := Find(g, always, "how"); ok {
		t.Error("something is kept")
	}
	g.End()
}
