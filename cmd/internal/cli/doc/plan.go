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

// step is what has to happen for one source.
type step struct {
	source
	doc  *granaryv1.Document // that it is, where this has to be said before or instead of sending it
	was  string              // origin that doc had before its file was moved here
	send bool                // its bytes are new, or have to be sent in any case
}

// plan is what has to happen so that a knowledge base has what folders have.
type plan struct {
	steps []step
	gone  []*granaryv1.Document // whose files are there no more
	notes []string              // for people
}

// planner compares sources with the documents that came from the same places.
type planner struct {
	session *cmdutil.Session
	kb      string
	set     *sourceSet
	again   bool // bytes are sent in any case

	wanted map[string]bool   // origins of the sources
	was    map[string]string // former origin of documents whose folder was moved, by name
	notes  []string
	known  map[string]*granaryv1.Document   // by origin
	lost   map[string][]*granaryv1.Document // by hash: their files are there no more
	size   map[int64]bool                   // of those
}

// plan reads what is known of the places and decides what is to do.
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
		moved[s.doc] = s.was != ""
	}
	out.gone = slices.DeleteFunc(out.gone, func(d *granaryv1.Document) bool { return moved[d] })
	out.notes = p.notes
	return out, ctx.Err()
}

// compare sorts the documents of the places into those that have a file and those that have none.
func (p *planner) compare(ctx context.Context, out *plan) error {
	p.known = map[string]*granaryv1.Document{}
	p.lost, p.size = map[string][]*granaryv1.Document{}, map[int64]bool{}
	p.wanted, p.was = map[string]bool{}, map[string]string{}
	for _, src := range p.set.list {
		p.wanted[src.from] = true
	}
	for _, place := range p.set.places {
		docs, err := p.look(ctx, place)
		if err == nil && len(docs) == 0 && place.whole {
			docs, err = p.follow(ctx, place)
		}
		if err != nil {
			return err
		}
		for _, d := range docs {
			if p.known[d.GetOrigin()] != nil {
				continue // of a folder in a folder
			}
			p.known[d.GetOrigin()] = d
			if !p.wanted[d.GetOrigin()] && place.gone(d.GetOrigin()) {
				p.lost[d.GetSha256()] = append(p.lost[d.GetSha256()], d)
				p.size[d.GetSizeBytes()] = true
				if place.whole {
					out.gone = append(out.gone, d)
				}
			}
		}
	}
	return nil
}

// look lists the documents that come from a place: all of a folder, and beside single
// files only those with their bytes, which may be the same files under former names.
func (p *planner) look(ctx context.Context, from sourceRoot) ([]*granaryv1.Document, error) {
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
	// Servers that know no origins list everything.
	return slices.DeleteFunc(all.GetDocuments(), func(d *granaryv1.Document) bool {
		_, ok := from.path(d.GetOrigin())
		return !ok
	}), nil
}

// hash computes the hashes that tell whether bytes are known, several at a time.
func (p *planner) hash(ctx context.Context) {
	const atOnce = 4
	room := make(chan struct{}, atOnce)
	var all sync.WaitGroup
	for i := range p.set.list {
		src := &p.set.list[i]
		size, err := src.size()
		alike := p.size[size] // to one whose file is gone
		if d := p.known[src.from]; d != nil {
			alike = d.GetSizeBytes() == size
		}
		if !alike || err != nil || src.err != nil || src.url != "" || ctx.Err() != nil {
			continue
		}
		room <- struct{}{}
		all.Go(func() {
			defer func() { <-room }()
			src.hash, _ = src.sum() // one that cannot be read fails when it is sent
		})
	}
	all.Wait()
}

// step decides about one source.
func (p *planner) step(src source) step {
	d := p.known[src.from]
	s := step{source: src, was: p.was[d.GetName()]}
	renamed := false // the display name follows the file's
	if d == nil {
		if d = p.lostTwin(src); d == nil {
			return step{source: src, send: true}
		}
		s.was = d.GetOrigin()
		renamed = path.Base(d.GetDisplayName()) == baseOf(s.was)
	}
	// adding it again is how people retry
	ended := resource.IsTerminal(d.GetState()) && !resource.Succeeded(d.GetState())
	s.send = p.again || ended || src.hash == "" || src.hash != d.GetSha256()
	if !s.send || s.was != "" {
		s.doc = d
	}
	if s.send && !src.named && !renamed && path.Ext(d.GetDisplayName()) == path.Ext(src.name) {
		s.name = d.GetDisplayName() // somebody may have given it this name
	}
	return s
}

// lostTwin takes a document with the same bytes whose file is there no more, one of the same
// name if there is one.
func (p *planner) lostTwin(src source) *granaryv1.Document {
	twins := p.lost[src.hash]
	if src.hash == "" || len(twins) == 0 {
		return nil
	}
	alike := func(d *granaryv1.Document) int {
		if path.Base(d.GetOrigin()) == path.Base(src.from) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(twins, func(a, b *granaryv1.Document) int { return cmp.Compare(alike(a), alike(b)) })
	p.lost[src.hash] = twins[1:]
	return twins[0]
}
