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

// previewMost is how many addresses of a kind a preview names.
const previewMost = 1000

// Preview tells what the run would do, by the listing alone.
func (r *Run) Preview() (reply *nodev1.KnowledgeBaseReply) {
	defer func() {
		if p := recover(); p != nil {
			r.cfg.Logger.Error("a site's preview crashed", "reason", p, "stack", string(debug.Stack()))
			reply = wire.ErrorReply(grain.InternalError())
		}
	}()
	list, err := r.cfg.Crawler.List(r.ctx, r.Site.Address, r.Site.Pages)
	if r.ctx.Err() != nil {
		return wire.ErrorReply(grain.MovedError())
	}
	if err != nil {
		e := ingest.DocumentError(err)
		return wire.ErrorReply(kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonSiteUnreadable, "the site cannot be read: %s", e.Message).With("cause", e.Reason))
	}
	out := &granaryv1.PreviewSiteResponse{Notes: list.Notes, ForbiddenCount: int32(len(list.Forbidden))}
	for _, p := range r.pages(list) {
		if r.known[p.URL] != nil {
			out.KnownCount++
			continue
		}
		if out.NewCount++; len(out.NewPages) < previewMost {
			out.NewPages = append(out.NewPages, p.URL)
		}
	}
	gone := r.unlisted(list)
	out.GoneCount = int32(len(gone))
	for _, d := range gone {
		out.GonePages = append(out.GonePages, d.Origin)
	}
	own := 0
	for _, d := range r.known {
		if r.own(d) {
			own++
		}
	}
	out.NeedsForce = len(gone) > 1 && len(gone) == own
	slices.Sort(out.GonePages)
	out.GonePages = out.GonePages[:min(len(out.GonePages), previewMost)]
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_SitePreview{SitePreview: out}}
}
