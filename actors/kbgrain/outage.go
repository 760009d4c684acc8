package kbgrain

import (
	"errors"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

// outageAgain is the time between two looks whether a service is back. Looking costs nothing:
// its client finds out, once for the whole node.
const outageAgain = 2 * time.Second

// outages tell whether what documents need can be asked.
type outages struct {
	embedder service.Outage
	vectors  service.Outage // of the store that has them, if they are not with the chunks
}

func (g *kbGrain) outages() (out outages) {
	d := g.cfg.Models.Of(g.kb)
	if d.Outage != nil {
		out.embedder = d.Outage()
	}
	if g.cfg.Vectors != nil && g.kb.Serving().Vectors != "" {
		out.vectors = service.Outage(g.cfg.Vectors.Outage())
	}
	return out
}

// of is the outage that a document waits for. While only the store of vectors is away,
// documents are embedded, and wait then.
func (o outages) of(d *kb.Document) service.Outage {
	if lacksStoreOnly(d) {
		return o.vectors
	}
	if lacksVectorsOnly(d) {
		return o.embedder
	}
	return service.Outage{}
}

// backSince reports whether a document waits for a service that has come back since: it need
// not wait any longer.
func (o outages) backSince(d *kb.Document) bool {
	is := o.vectors
	if !lacksStoreOnly(d) {
		if is = o.embedder; d.Error == nil || d.Error.Stage != "embed" {
			return false
		}
	}
	return is.Err == nil && is.Back.After(d.Updated)
}

// lacksVectorsOnly reports whether there is nothing to do for a document but to embed it.
func lacksVectorsOnly(d *kb.Document) bool { return d.Chunked > 0 && !d.Refetch }

// lacksStoreOnly reports whether a document is embedded and could not be written to the store
// of vectors.
func lacksStoreOnly(d *kb.Document) bool {
	return lacksVectorsOnly(d) && d.Error != nil && strings.HasPrefix(d.Error.Reason, journal.VectorStoreReasons)
}

// awaitsService gives the reason and the time if a document waits for a service.
func (g *kbGrain) awaitsService(d *kb.Document) (reason string, until time.Time) {
	o := g.outages().of(d)
	if o.Err == nil || d.State != kb.StateQueued {
		return "", time.Time{}
	}
	if v, ok := errors.AsType[*journal.VectorStoreError](o.Err); ok {
		return v.Reason, o.Again
	}
	return pipeline.ReasonOf(o.Err), o.Again
}
