package search

// WaitForMerges blocks until no merge is running or pending.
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

// DropCodes makes v use exhaustive vector search. It must not be used concurrently.
func DropCodes(v *View) {
	for _, s := range v.segs {
		for i := range s.seg.vectors {
			s.seg.vectors[i].codes = nil
		}
	}
}

// LacksCodes reports whether the first segment of v has vectors that should have codes, and do not.
func LacksCodes(v *View) bool { return v.segs[0].seg.lacksCodes() }

// HasCodes reports whether the first vectors of v have codes.
func HasCodes(v *View) bool { return v.segs[0].seg.vectors[0].hasCodes() }

// FreeAnySize makes m unload and spill indexes however small they are.
func FreeAnySize(m *Memory) { m.minSpillBytes = 1 }
