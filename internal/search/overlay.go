package search

import "slices"

// Overlay returns v without the hidden documents and with all of top, at top's revision. Documents
// in both views must be hidden. The result shares the segments of both, so its cost depends on the
// difference and not on the size of v.
func (v *View) Overlay(hidden []string, top *View) *View {
	e := edit{view: v}
	e.begin()
	for _, id := range hidden {
		e.remove(id)
	}
	segs := slices.DeleteFunc(e.segs, func(s segView) bool { return s.deadCount == len(s.seg.docs) })
	out := &View{segs: append(segs, top.segs...), revision: top.revision, analyzer: v.analyzer, shared: v.shared}
	out.layOut()
	return out
}
