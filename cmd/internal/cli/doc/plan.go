package doc

import (
	"cmp"
	"context"
	"path"
	"slices"
	"sync"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// step is the planned action for one source.
type step struct {
	source
	doc       *granaryv1.Document // existing document to update before or instead of the upload
	oldOrigin string              // previous origin of doc, if its file was moved
	send      bool                // whether to upload: the content is new, or the upload is forced
	isMoved   bool                // whether a batch has already moved doc
	isNew     bool                // whether the source is known to have no document

	mayBeSuccessor bool   // see [plan.markSuccessors]
	strayFrom      string // see [planner.markStrays]
}

// plan lists the changes that bring a knowledge base in sync with local folders.
type plan struct {
	steps   []step
	missing []*granaryv1.Document // documents whose files no longer exist
	notes   []string              // messages for the user

	arriving []step          // see [planner.arrivingSteps]
	vacated  map[string]bool // see [planner.vacatedDirectories]
}

// planner compares sources with the documents that were added from the same folders.
type planner struct {
	session     *cmdutil.Session
	kb          string
	set         *sourceSet
	forceUpload bool // upload even unchanged content

	wanted    map[string]bool   // origins of the sources
	oldOrigin map[string]string // previous origin by document name, for moved folders
	notes     []string
	known     map[string]*granaryv1.Document   // existing documents by origin
	orphaned  map[string][]*granaryv1.Document // documents whose files no longer exist, by content hash
	size      map[int64]bool                   // sizes of those documents
}

// plan lists the existing documents of the source folders, and decides the step for each source.
func (p *planner) plan(ctx context.Context) (*plan, error) {
	out := &plan{}
	if err := p.compare(ctx, out); err != nil {
		return nil, err
	}
	p.hash(ctx)
	for _, src := range p.set.list {
		out.steps = append(out.steps, p.step(src))
	}
	moved := map[*granaryv1.Document]bool{}
	for _, s := range out.steps {
		moved[s.doc] = s.oldOrigin != ""
	}
	out.missing = slices.DeleteFunc(out.missing, func(d *granaryv1.Document) bool { return moved[d] })
	out.notes = p.notes
	out.markSuccessors()
	p.markStrays(out)
	p.warnOfOpenCopies(out.missing)

	out.arriving, out.vacated = p.arrivingSteps(out.steps), p.vacatedDirectories(out.steps)
	return out, ctx.Err()
}

// compare indexes the existing documents of the source folders, and finds those whose files no longer exist.
func (p *planner) compare(ctx context.Context, out *plan) error {
	p.known = map[string]*granaryv1.Document{}
	p.orphaned, p.size = map[string][]*granaryv1.Document{}, map[int64]bool{}
	p.wanted, p.oldOrigin = map[string]bool{}, map[string]string{}
	for _, src := range p.set.list {
		p.wanted[src.from] = true
	}

	for _, root := range p.set.roots {
		docs, err := p.listExisting(ctx, root)
		if err == nil && len(docs) == 0 && root.whole {
			docs, err = p.findMovedFolder(ctx, root)
		}
		if err != nil {
			return err
		}
		for _, d := range docs {
			if p.known[d.GetOrigin()] != nil {
				continue // already seen in an overlapping folder
			}
			p.known[d.GetOrigin()] = d
			if !p.wanted[d.GetOrigin()] && root.missing(d.GetOrigin()) {
				p.orphaned[d.GetSha256()] = append(p.orphaned[d.GetSha256()], d)
				p.size[d.GetSizeBytes()] = true
				if root.whole {
					out.missing = append(out.missing, d)
				}
			}
		}
	}

	return nil
}

// listExisting lists the existing documents of a root. For a whole folder, it lists all. For single files, it lists only
// documents with the same content, which may be these files under their previous names.
func (p *planner) listExisting(ctx context.Context, from sourceRoot) ([]*granaryv1.Document, error) {
	if from.whole {
		return p.list(ctx, from, nil)
	}

	var sums []string
	for _, src := range p.set.list {
		if src.file == "" || from.base+path.Base(src.from) != src.from {
			continue
		}
		if sum, err := src.sum(); err == nil {
			sums = append(sums, sum)
		}
	}

	var all []*granaryv1.Document
	for batch := range slices.Chunk(sums, cmdutil.PageSize) {
		docs, err := p.list(ctx, from, batch)
		if err != nil {
			return nil, err
		}
		all = append(all, docs...)
	}

	return all, nil
}

func (p *planner) list(ctx context.Context, from sourceRoot, sums []string) ([]*granaryv1.Document, error) {
	all, err := cmdutil.ListAll(ctx, p.session, p.session.Docs.ListDocuments,
		&granaryv1.ListDocumentsRequest{
			Parent:       p.kb,
			PageSize:     cmdutil.PageSize,
			OriginPrefix: from.base,
			Sha256:       sums,
		})
	if err != nil {
		return nil, err
	}
	// Older servers ignore the origin filter and list all documents.
	return slices.DeleteFunc(all.GetDocuments(), func(d *granaryv1.Document) bool {
		_, ok := from.path(d.GetOrigin())
		return !ok
	}), nil
}

// hash concurrently hashes the sources that may match an existing document, judging by their size.
func (p *planner) hash(ctx context.Context) {
	const concurrency = 4
	slots := make(chan struct{}, concurrency)
	var all sync.WaitGroup
	for i := range p.set.list {
		src := &p.set.list[i]
		size, err := src.size()
		alike := p.size[size] // the same size as a document whose file is missing
		if d := p.known[src.from]; d != nil {
			alike = d.GetSizeBytes() == size
		}
		if !alike || err != nil || src.err != nil || src.url != "" || ctx.Err() != nil {
			continue
		}
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			src.hash, _ = src.sum() // an unreadable file fails later, at its upload
		})
	}

	all.Wait()
}

// step decides whether to upload a source, update its document, or both.
func (p *planner) step(src source) step {
	d := p.known[src.from]
	s := step{source: src, oldOrigin: p.oldOrigin[d.GetName()]}
	renamed := false // whether the display name follows the new file name
	if d == nil {
		if d = p.claimOrphan(src); d == nil {
			return step{source: src, send: true, isNew: p.isInListedFolder(src)}
		}
		s.oldOrigin = d.GetOrigin()
		renamed = path.Base(d.GetDisplayName()) == baseOf(s.oldOrigin)
	}

	// Adding a failed or cancelled document again is how users retry it.
	ended := resource.IsTerminal(d.GetState()) && !resource.Succeeded(d.GetState())
	s.send = p.forceUpload || ended || src.hash == "" || src.hash != d.GetSha256()
	if !s.send || s.oldOrigin != "" {
		s.doc = d
	}
	if s.send && !src.named && !renamed && path.Ext(d.GetDisplayName()) == path.Ext(src.name) {
		s.name = d.GetDisplayName() // keep the name, which a user may have chosen
	}
	return s
}

// isInListedFolder reports whether all documents of the source's folder have been listed.
func (p *planner) isInListedFolder(src source) bool {
	return slices.ContainsFunc(p.set.roots, func(root sourceRoot) bool {
		_, isInside := root.path(src.from)
		return root.whole && isInside
	})
}

// claimOrphan claims a document that has the content of src and whose own file no longer exists. It prefers one
// with the same file name.
func (p *planner) claimOrphan(src source) *granaryv1.Document {
	orphans := p.orphaned[src.hash]
	if src.hash == "" || len(orphans) == 0 {
		return nil
	}
	alike := func(d *granaryv1.Document) int {
		if path.Base(d.GetOrigin()) == path.Base(src.from) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(orphans, func(a, b *granaryv1.Document) int { return cmp.Compare(alike(a), alike(b)) })
	p.orphaned[src.hash] = orphans[1:]
	return orphans[0]
}
