package kbgrain

import (
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
)

// A local model is several times slower than the built-in one. So new documents become ready with interim
// vectors of the built-in model, and the rebuilder replaces those like any other stale vectors.

// resume notes that an earlier activation may have left a wake-up row for unfinished builds alone.
func (r *rebuilder) resume() {
	if r.countUnbuilt().stale() > 0 {
		r.MarkWakeupUnknown()
	}
}

// interimTimeLeft estimates how long replacing the interim vectors will take, or returns nil if that is unknown.
func (r *rebuilder) interimTimeLeft() *durationpb.Duration {
	b := &r.plan
	chunks, permits := int(r.countUnbuilt().interimChunks), make(map[*sched.Permit]bool)
	for _, run := range b.runs {
		if run.ReplacesInterim {
			chunks -= run.ChunksDone()
			permits[run.Permit] = true // the builds of a batch are one run
		}
	}
	left := b.speed.TimeFor(max(0, chunks) / max(1, len(permits)))
	if left == 0 || r.waitReason(r.kb.Generations.Serving()) != "" {
		return nil
	}
	return durationpb.New(left)
}

// visibleInterim describes the interim vectors of the documents that a search may show. A restricted caller
// gets no estimate, because it depends on hidden documents (INV17).
func (b *base) visibleInterim(access *retrieval.Access, timeLeft func() *durationpb.Duration) (out retrieval.Interim) {
	model, interim := b.cfg.Models.Of(b.kb), b.countUnbuilt().interim
	if interim == 0 {
		return out
	}
	if !access.Restricted {
		return retrieval.Interim{Documents: int32(interim), TimeLeft: timeLeft()}
	}
	out.Documents = int32(
		b.kb.Documents.View().Count(func(d *kb.Document) bool { return model.IsInterim(d) && access.Allows(d) }),
	)
	return out
}

// hasSpareCapacity reports whether another build may start for a generation. Builds with a local model leave
// a permit free, because a new document would otherwise wait for a whole batch of theirs.
func (r *rebuilder) hasSpareCapacity(gen kb.Generation) bool {
	if r.modelOf(gen).Interim == nil {
		return true
	}

	useful := r.cfg.Pipeline.EmbedSlots.PerTenant() + r.settings.profile.ExtraRuns()
	return r.plan.permits < max(1, min(useful, r.settings.maxRuns()-1))
}

// waitReason returns why the builds of a generation do not advance, or "".
func (r *rebuilder) waitReason(gen kb.Generation) string {
	if m := r.modelOf(gen); m.Interim != nil && m.Outage != nil {
		return pipeline.FailureOf(m.Outage().Err)
	}
	return r.plan.waitReason
}
