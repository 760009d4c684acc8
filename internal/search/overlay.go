package search

import "slices"

// Overlay is v without the hidden documents and with all of top, under top's revision. Documents
// that both have must be among the hidden. It shares the segments of both, and so costs what
// differs and not what v holds.
func (v *View) Overlay(hidden []string, top *View) *View {
	e := edit{view: v}
	e.begin()
	for _, id := range hidden {
		e.kill(id)
	}
	segs := slices.DeleteFunc(e.segs, func(s segView) bool { return s.deadCount == len(s.seg.docs) })
	out := &View{segs: append(segs, top.segs...), revision: top.revision, dated: v.dated, shared: v.shared}
	out.arrange()
	return out
}
