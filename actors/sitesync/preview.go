package sitesync

import (
	"runtime/debug"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxPreviewURLs bounds each list of URLs in a preview.
const maxPreviewURLs = 1000

// Preview reports what a sync would do, from the website's listing alone. It fetches no pages.
func (r *Run) Preview() (reply *nodev1.KnowledgeBaseReply) {
	defer func() {
		if p := recover(); p != nil {
			r.cfg.Logger.Error("website preview panicked", "reason", p, "stack", string(debug.Stack()))
			reply = wire.ErrorReply(grain.InternalError())
		}
	}()
	list, err := r.cfg.Crawler.List(r.ctx, r.Site.Address, r.Site.Pages)
	if r.ctx.Err() != nil {
		return wire.ErrorReply(grain.MovedError())
	}
	if err != nil {
		e := ingest.DocumentError(err)
		return wire.ErrorReply(kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonSiteUnreadable, "cannot read the website: %s", e.Message).With("cause", e.Reason))
	}
	out := &granaryv1.PreviewSiteResponse{Notes: list.Notes, ForbiddenCount: int32(len(list.Forbidden))}
	for _, p := range r.pagesToSync(list) {
		if r.known[p.URL] != nil {
			out.KnownCount++
			continue
		}
		if out.NewCount++; len(out.NewPages) < maxPreviewURLs {
			out.NewPages = append(out.NewPages, p.URL)
		}
	}
	gone := r.unlistedDocuments(list)
	out.GoneCount = int32(len(gone))
	for _, d := range gone {
		out.GonePages = append(out.GonePages, d.Origin)
	}
	owned := 0
	for _, d := range r.known {
		if r.ownsDocument(d) {
			owned++
		}
	}
	out.NeedsForce = kb.IsMassLoss(len(gone), owned)
	slices.Sort(out.GonePages)
	out.GonePages = out.GonePages[:min(len(out.GonePages), maxPreviewURLs)]
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_SitePreview{SitePreview: out}}
}
