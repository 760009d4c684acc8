package answering

import (
	"granary.dev/granary/gateway/evidence"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// delivery is what the listener has got of an answer. Nothing of it can be taken back.
type delivery struct {
	listener Listener

	hits       []*v1.Hit
	statements []string

	context *Context // announced last
	numbers []int32  // of its passages in hits, counted from 1
}

// announce sends the passages of a context, unless it has done so. Those of an earlier one keep their numbers.
func (d *delivery) announce(c *Context) error {
	if d.context == c {
		return nil
	}
	d.context, d.numbers = c, nil

	earlier := d.hits
	for _, h := range c.Hits {
		if len(c.partEnds) > 1 { // several parts can have the same passage
			earlier = d.hits
		}

		at := evidence.IndexOf(earlier, h)
		if at < 0 {
			at = len(d.hits)
			d.hits = append(d.hits, h)
		}
		d.numbers = append(d.numbers, int32(at+1))
	}

	found := c.Found()
	found.Hits = d.hits
	return d.listener.Found(found, c.Queries)
}

// release sends the passages of a draft, and the statements that it has held back.
func (d *delivery) release(from *draft) error {
	if err := d.announce(from.context); err != nil {
		return err
	}

	held := from.held
	from.held = nil
	for _, s := range held {
		for _, c := range s.GetCitations() {
			c.Hit = d.numbers[c.GetHit()-1]
		}
		d.statements = append(d.statements, s.GetText())
		if err := d.listener.Statement(s); err != nil {
			return err
		}
	}
	return nil
}

// finish sends the rest of the draft that ends the answer.
func (d *delivery) finish(last *draft) error {
	if err := d.release(last); err != nil {
		return err
	}

	for i, n := range last.end.GetImageHits() {
		last.end.ImageHits[i] = d.numbers[n-1]
	}
	return nil
}

func (d *delivery) hasBegun() bool { return len(d.statements) > 0 }
