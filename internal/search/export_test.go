package search

// WaitForMerges returns when no merge is under way and none is due.
func WaitForMerges(x *Index) {
	for {
		x.mu.Lock()
		busy := x.merging
		x.mu.Unlock()
		if busy == nil {
			return
		}
		<-busy
	}
}

// MarkSecondRelease makes v write snapshots as the second release does, apart from its terms.
func MarkSecondRelease(v *View) { v.analyzer = analyzerSecond }

// MarkThirdRelease is like MarkSecondRelease.
func MarkThirdRelease(v *View) { v.analyzer = analyzerThird }

// DropCodes makes v compare all vectors from now on. Nothing else may use it meanwhile.
func DropCodes(v *View) {
	for _, s := range v.segs {
		for i := range s.seg.vectors {
			s.seg.vectors[i].codes = nil
		}
	}
}

// LacksCodes reports whether the first segment of v has vectors that should have codes, and do not.
func LacksCodes(v *View) bool { return v.segs[0].seg.lacksCodes() }
