package search

// Warm builds the lookup structures that the first search of each segment would otherwise build.
func (v *View) Warm() {
	for i := range v.segs {
		s := v.segs[i].seg
		s.profiles()
		if s.files == nil {
			s.compounds()
			s.tableChunks()
		}
	}
}
