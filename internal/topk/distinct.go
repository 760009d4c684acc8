package topk

import "slices"

// Distinct selects the k smallest items, but only the smallest of those that share a key.
type Distinct[T any] struct {
	k       int
	compare func(a, b T) int
	items   []keyed[T]
	places  map[uint64]int // in items, by key
	bound   *T
}

type keyed[T any] struct {
	item T
	key  uint64
}

// NewDistinct returns a selector of k items. k must be positive.
func NewDistinct[T any](k int, compare func(a, b T) int) *Distinct[T] {
	return &Distinct[T]{k: k, compare: compare, places: make(map[uint64]int)}
}

// Add offers an item. The key 0 is shared with no other item.
func (d *Distinct[T]) Add(item T, key uint64) {
	if d.bound != nil && d.compare(item, *d.bound) >= 0 {
		return
	}
	if at, isKnown := d.places[key]; isKnown {
		if d.compare(item, d.items[at].item) < 0 {
			d.items[at].item = item
		}
		return
	}

	if key != 0 {
		d.places[key] = len(d.items)
	}
	d.items = append(d.items, keyed[T]{item, key})

	if len(d.items) == 2*d.k {
		d.cut()
		d.bound = new(d.items[d.k-1].item)
	}
}

// cut sorts the items and keeps the first k.
func (d *Distinct[T]) cut() {
	slices.SortFunc(d.items, func(a, b keyed[T]) int { return d.compare(a.item, b.item) })
	d.items = d.items[:min(d.k, len(d.items))]

	clear(d.places)
	for at, it := range d.items {
		if it.key != 0 {
			d.places[it.key] = at
		}
	}
}

// Bound returns an item that no selected one exceeds, or nil if none is known yet.
func (d *Distinct[T]) Bound() *T { return d.bound }

// Sorted returns the selected items in ascending order.
func (d *Distinct[T]) Sorted() []T {
	d.cut()

	out := make([]T, len(d.items))
	for i := range out {
		out[i] = d.items[i].item
	}
	return out
}
