package kbgrain

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	exportTimeout = 2 * time.Minute // an export that is not read for this long ends
	importTimeout = 2 * time.Minute // an import that makes no progress for this long has failed
	maxExports    = 16              // per knowledge base at a time
)

// exports holds the exports in progress.
type exports struct {
	part
	collector *collector

	open map[string]*export // by id
}

// export is a view of the knowledge base at one revision. Sources that are replaced meanwhile are kept until it
// ends. Sources of deleted documents are not, because erasure never waits for an export.
type export struct {
	docs    kb.View
	visible func(sample *kb.Document) bool // when it began
	expired func(*kb.Document) bool        // likewise
	policy  kb.Policy
	folders []kb.FolderRule   // that the archive has as such; others become part of the rules of their documents
	pinned  map[string]string // id by blob, of the documents that have changed since
	held    []string          // pinned blobs that have become garbage
	timer   *time.Timer

	closed   map[string]bool // archives that could reveal text of their members
	closedAt int64           // revision of the policy that closed is from
}

func (e *exports) idle() bool   { return len(e.open) == 0 }
func (e *exports) isFull() bool { return len(e.open) >= maxExports }

func (e *exports) has(id string) bool { return e.open[id] != nil }

// begin starts an export and returns its id.
func (e *exports) begin() string {
	id, now := uuid.NewString(), e.cfg.Now()
	x := &export{pinned: make(map[string]string), policy: e.kb.Access.Policy(), closedAt: -1}
	hides, retention := e.kb.Access.Detached(), e.kb.Documents.Retention()
	x.docs = e.kb.Documents.View()
	if !e.kb.Access.IsRestricted() {
		x.folders = x.policy.FolderRules()
	}
	x.visible = func(d *kb.Document) bool { return d.State != kb.StateDeleting && !hides(d) }
	x.expired = func(d *kb.Document) bool { return retention.ExpiredAt(d, now) }
	x.timer = time.AfterFunc(exportTimeout, func() { e.tasks.post(func() { e.end(id) }) })
	if e.open == nil {
		e.open = make(map[string]*export)
	}
	e.open[id] = x
	return id
}

// page returns the documents of an open export that were created after a revision, and whether they are the last.
func (e *exports) page(id string, after int64, size int) (docs []*kb.Document, last bool) {
	x := e.open[id]
	x.timer.Reset(exportTimeout)
	if revision := e.kb.Access.Policy().Revision; x.closedAt != revision {
		x.closed, x.closedAt = e.kb.Access.UnexportableArchives(), revision
	}
	bytes := 0
	for d := range x.docs.Between(after+1, math.MaxInt64).Where(x.visible) {
		switch {
		case x.expired(d) || d.Source.Erased() || e.kb.Access.MayHideMembers(d):
		case len(docs) >= size || bytes > maxRulePageBytes:
			return docs, false
		case !x.closed[d.ID] && !e.kb.Access.Hides(d) && !e.kb.Access.Hides(e.kb.Document(d.ID)): // its rule may have changed since
			docs, bytes = append(docs, d), bytes+e.ruleOf(id, d).Size()
		}
	}
	return docs, true
}

// pinChanged pins the exported sources of the documents that a write changes.
func (e *exports) pinChanged(w *grain.Write) {
	for _, x := range e.open {
		for _, effect := range w.Effects {
			was, now := x.docs.Get(effect.DocumentID()), effect.After
			if was != nil && now != nil && now.State != kb.StateDeleting && now.CreatedSeq == was.CreatedSeq &&
				x.visible(was) {
				x.pinned[was.Source.Blob] = was.ID
			}
		}
	}
}

// ruleOf returns the lists that a document's rule had when an open export began.
func (e *exports) ruleOf(id string, d *kb.Document) *kb.AccessRule {
	x := e.open[id]

	// An import may put a document into another folder: the archive of a member can be left out, and a URL becomes
	// an origin.
	if keepsFolder := d.Archive() == "" && (d.Origin != "" || d.Link() == ""); keepsFolder {
		d = d.Outside(x.folders)
	}
	return x.policy.Resolve(d.SourceAccess())
}

func (e *exports) folderRules(id string) []*granaryv1.FolderRule {
	return wire.FolderRulesProto(e.open[id].policy, e.open[id].folders)
}

func (e *exports) hasAccessRules(id string) bool {
	x := e.open[id]
	return x.docs.Count(func(d *kb.Document) bool { return x.visible(d) && d.SourceAccess() != nil }) > 0
}

func (e *exports) hasVerifiedAnswers(id string) bool {
	x := e.open[id]
	return x.docs.Count(func(d *kb.Document) bool { return d.Verification != nil && x.visible(d) }) > 0
}

// end closes an export and collects the garbage that it held.
func (e *exports) end(id string) {
	x := e.open[id]
	if x == nil {
		return
	}
	x.timer.Stop()
	delete(e.open, id)
	e.collector.collect(kb.Garbage{Blobs: x.held})
}

func (e *exports) endAll() {
	for id := range e.open {
		e.end(id)
	}
}

func (e *exports) holdsGarbage() bool {
	for _, x := range e.open {
		if len(x.held) > 0 {
			return true
		}
	}
	return false
}

// withholdPinned takes the blobs that exports still need out of garbage, and returns the rest.
func (e *exports) withholdPinned(garbage kb.Garbage) kb.Garbage {
	for _, x := range e.open {
		garbage.Blobs = slices.DeleteFunc(slices.Clone(garbage.Blobs), func(b string) bool {
			_, pinned := x.pinned[b]
			if pinned {
				x.held = append(x.held, b)
			}
			return pinned
		})
	}
	return garbage
}

// releaseDocument unpins the sources of a deleted document, and collects those that exports held.
func (e *exports) releaseDocument(id string) {
	for _, x := range e.open {
		var released []string
		x.held = slices.DeleteFunc(x.held, func(b string) bool {
			match := x.pinned[b] == id
			if match {
				released = append(released, b)
			}
			return match
		})
		maps.DeleteFunc(x.pinned, func(_, doc string) bool { return doc == id })
		e.collector.collect(kb.Garbage{Blobs: released})
	}
}

// readExport returns a page of an export. A call without an id begins one.
func (g *kbGrain) readExport(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	r, exports := m.GetReadExport(), &g.ensureWork().exports
	out := &nodev1.ExportPage{Revision: g.Head(), Export: r.GetExport()}
	if out.GetExport() == "" {
		if exports.isFull() {
			return wire.ErrorReply(grain.BusyError())
		}
		out.Export = exports.begin()
		out.KnowledgeBase, out.HasAccessRules = g.knowledgeBaseProto(), exports.hasAccessRules(out.GetExport())
		out.FolderRules = exports.folderRules(out.GetExport())
		out.HasVerifiedAnswers = exports.hasVerifiedAnswers(out.GetExport())
		out.KnowledgeBase.Config = wire.ConfigProto(g.work.rebuilder.configForExport())
	}
	switch id := out.GetExport(); {
	case !exports.has(id):
		return wire.ErrorReply(apierror.Errorf(apierror.CodeAborted, apierror.ReasonUnavailable,
			"the export was interrupted; start it again"))
	case r.GetEnd():
		exports.end(id)
	default:
		var docs []*kb.Document
		docs, out.Last = exports.page(id, r.GetAfter(), wire.PageSize(r.GetLimit(), 500))
		for _, d := range docs {
			exported := exportDocument(d, g.documentProto(d))
			exported.Spec.Access = wire.AccessRuleProto(exports.ruleOf(id, d))
			out.Documents = append(out.Documents, exported)
		}
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_ExportPage{ExportPage: out}}
}

func exportDocument(d *kb.Document, shown *granaryv1.Document) *nodev1.ExportDocument {
	out := &nodev1.ExportDocument{
		CreatedRevision: d.CreatedSeq,
		Document:        shown,
		Spec: &granaryv1.DocumentSpec{
			DocumentId:    d.ID,
			DocumentTime:  wire.Timestamp(d.Date),
			DisplayName:   d.Name,
			MediaType:     d.SourceType(),
			Metadata:      d.Metadata,
			TypedMetadata: wire.TypedMetadataProto(d.Metadata, d.Types),
			Origin:        d.Origin,
			OnDuplicate:   granaryv1.OnDuplicate(d.OnDuplicate),
		},
		Source: &nodev1.SourceRef{
			Blob:      d.Source.Blob,
			SizeBytes: d.Source.Size,
			Sha256:    d.Source.SHA256,
			Url:       d.Link(),
			File:      d.Source.File,

			DerivedBlob: d.DerivedBlob(d.Source.Blob),
		},
	}
	if d.IsRecord() && d.Item == nil { // its link is one of its fields, and nothing to fetch
		out.Source.Url = d.Source.URL
	}
	if d.Chunking != nil {
		out.Spec.Chunking = wire.ConfigProto(settings.Config{Chunking: *d.Chunking}).GetChunking()
	}
	return out
}

// decideBeginImport creates a knowledge base that is erased again unless its import completes.
func (g *kbGrain) decideBeginImport(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetBeginImport()
	restrictions, err := importedFolderRules(&g.base, r)
	if err != nil {
		return decision{}, err
	}

	d, err := g.create(r.GetCreate())
	if err != nil {
		return decision{}, err
	}
	d.events = append(d.events, restrictions...)
	for _, e := range d.events {
		if c, ok := e.(*kb.Created); ok {
			c.Importing = r.GetArchive()
		}
	}
	g.ensureWork().lastImport = g.cfg.Now()

	describe := d.reply
	d.reply = func() *nodev1.KnowledgeBaseReply {
		reply := describe()
		reply.ImportInBatches = g.cfg.Allows(kb.FeatureBatchUploads)
		return reply
	}
	return d, nil
}

// importedFolderRules returns the events that restrict the folders of an import before its first document arrives.
func importedFolderRules(b *base, r *nodev1.BeginImport) ([]kb.Event, error) {
	rules, err := wire.FolderRulesOf(b.cfg.Format(), "folder_rules", r.GetFolderRules())
	if err != nil {
		return nil, err
	}
	return kb.ImportFolderRules(rules)
}

func (g *kbGrain) decideEndImport(m *nodev1.KnowledgeBaseCall) (decision, error) {
	events, err := g.kb.EndImport(m.GetEndImport().GetUid())
	return decision{events: events, reply: g.knowledgeBaseReply}, err
}

// abortStalledImport deletes the knowledge base if its import has made no progress for importTimeout.
func (g *kbGrain) abortStalledImport() {
	if !g.kb.Importing() || g.Draining() {
		return
	}
	w, now := g.ensureWork(), g.cfg.Now()
	switch {
	case w.lastImport.IsZero():
		w.lastImport = now
	case now.Sub(w.lastImport) >= importTimeout:
		g.Log().Warn("the import stalled; erasing the partly imported knowledge base")
		events, err := g.kb.Delete("")
		if err == nil {
			g.record(events, nil)
		}
	}
}
