package chunk

import "time"

// A hit in a transcript is played from its start, so a chunk must not last long, however few words it has.
const (
	// maxChunkTime is more than a chunk of the default size takes in fluent speech.
	maxChunkTime = 2 * time.Minute
	// longPause separates speech that is unlikely to belong together.
	longPause = 30 * time.Second
)

// isTooLate reports whether unit i is spoken too late for a chunk that begins at unit start.
func (p *packer) isTooLate(start, i int) bool {
	first, last := p.units[start].time, p.units[i].time
	if first == nil || last == nil || first == last {
		return false
	}
	return last.End-first.Start > maxChunkTime || p.followsPause(i)
}

// followsPause reports whether a long pause precedes unit i. Times that jump back, as in joined files, count as one.
func (p *packer) followsPause(i int) bool {
	before, now := p.units[i-1].time, p.units[i].time
	if before == nil || now == nil {
		return false
	}
	return now.Start-before.End > longPause || before.Start-now.Start > longPause
}
