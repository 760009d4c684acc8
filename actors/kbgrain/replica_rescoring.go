package kbgrain

import "time"

// rescoringPause is how many times its own duration a replica waits after a pass. Each visits all documents, and the
// owner's backfill may go on for hours.
const rescoringPause = 10

// rescoringCopy tracks the rescoring vectors that a mirror copies from the owner, by [kbindex.Manager.RescoringVersion].
type rescoringCopy struct {
	announced int64
	attempted int64 // by the last pass
	hasFailed bool
	isRunning bool
	notBefore time.Time
}

// isBehind reports whether the replica would rank differently, so that the owner should answer. The owner embeds only
// while it is idle, so it has the time for that. A document that cannot be copied does not disable the replica.
func (c *rescoringCopy) isBehind() bool { return c.announced != 0 && c.announced != c.attempted }

// update starts a pass if the owner has new vectors, and the mirror has all their documents.
func (c *rescoringCopy) update(m *mirror) {
	if !c.isBehind() && !c.hasFailed || c.isRunning || !m.isCurrent || time.Now().Before(c.notBefore) {
		return
	}

	c.isRunning = true
	version, began := c.announced, time.Now()
	m.replica.cfg.replicaWork.Go(func() {
		err := m.index.CopyRescoringVectors(m.ctx)
		m.post(func() {
			c.isRunning, c.attempted, c.hasFailed = false, version, err != nil
			c.notBefore = time.Now().Add(min(rescoringPause*time.Since(began), time.Minute))
		})
	})
}
