package kbgrain

import (
	"cmp"
	"context"
	"errors"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbimages"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// getImage returns an image of a page or a figure.
func getImage(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	req := m.GetGetImage()
	read := func(ctx context.Context, _ storeapi.Scope, r *kbimages.Reader) (*nodev1.KnowledgeBaseReply, error) {
		out, err := r.Image(ctx, req)
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Image{Image: out}}, err
	}
	readImages(g, c, m, req.GetVersion(), read)
}

// locatePassage returns the boxes of a passage.
func locatePassage(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	req := m.GetLocatePassage()
	read := func(ctx context.Context, scope storeapi.Scope, r *kbimages.Reader) (*nodev1.KnowledgeBaseReply, error) {
		out, err := r.Locate(ctx, scope, req)
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_PassageBoxes{PassageBoxes: out}}, err
	}
	readImages(g, c, m, req.GetVersion(), read)
}

// readImages runs read off the mailbox, if the caller may download that version of the call's document.
func readImages(
	g *kbGrain,
	c grain.Call,
	m *nodev1.KnowledgeBaseCall,
	version int64,
	read func(context.Context, storeapi.Scope, *kbimages.Reader) (*nodev1.KnowledgeBaseReply, error),
) {
	var r *kbimages.Reader
	var err error
	g.asCaller(m, func() { r, err = newImageReader(g, m, version) })
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}

	g.readAsync(c, func(ctx context.Context, scope storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		reply, err := read(ctx, scope, r)
		if rejection, ok := errors.AsType[*apierror.Error](err); ok {
			return wire.ErrorReply(rejection), nil
		}
		return reply, err
	})
}

// newImageReader finds a version that has been parsed, and its source. It must run as the caller.
func newImageReader(g *kbGrain, m *nodev1.KnowledgeBaseCall, version int64) (*kbimages.Reader, error) {
	d, err := g.findDocument(wire.ResourceID(g.operations.lookUp(m).document(m)))
	if err != nil {
		return nil, err
	}
	if d.Live == nil {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonDocumentState,
			"document %q has no searchable version", d.ID)
	}

	version = cmp.Or(version, d.Live.Version)
	source, err := g.sourceOf(m, d, version)
	if err != nil {
		return nil, err
	}

	// Offsets and figure ids belong to one version, so no other may stand in for it, as it does in a download.
	live := cmp.Or(d.FormerContent(version).Live, d.Live)
	if source.GetVersion() != version || live.Version != version {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonDocumentState,
			"version %d of document %q cannot be shown; its searchable version is %d", version, d.ID, d.Live.Version)
	}

	return &kbimages.Reader{
		Config: g.cfg.Images,
		Tenant: g.ID().Tenant,
		Name:   d.Name,
		Blob:   source.GetBlob(),
		Live:   live,
		Scoped: m.GetHeader().GetScopedCaller() != nil,
	}, nil
}
