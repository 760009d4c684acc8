package kb

// Need is what a version that is on its way lacks until searches find it. The lower it
// is, the less of the version is found, and the sooner is its turn.
type Need uint8

// What a version lacks, the most first.
const (
	NeedNothing Need = iota // it rests
	NeedWords               // its words are not indexed yet
	NeedWhole               // they are, but a former version is found until the vectors are there too
	NeedVectors             // it is found by its words
	NeedOther               // nothing, but another generation lacks it; see [KB.Building]
)

// Need is what the newest version lacks; nothing for nil.
func (d *Document) Need() Need {
	switch {
	case d == nil || !d.State.Pending():
		return NeedNothing
	case d.Chunked == 0:
		return NeedWords
	}
	return d.NeedOnceChunked()
}

// NeedOnceChunked is what the newest version lacks when its chunks are written.
func (d *Document) NeedOnceChunked() Need {
	if d.Live != nil && d.Live.Embedded {
		return NeedWhole
	}
	return NeedVectors
}

// Needing counts the documents that lack this; not for [NeedNothing].
func (k *KB) Needing(n Need) int { return int(k.needs[n]) }
