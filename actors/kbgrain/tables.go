package kbgrain

import (
	"context"
	"errors"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbtables"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline/tablequery"
	"granary.dev/granary/internal/records"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// listTables describes the tables that the caller may see.
func listTables(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	call := m.GetListTables()
	read := func(ctx context.Context, r *kbtables.Reader) (*nodev1.KnowledgeBaseReply, error) {
		out, err := r.List(ctx, call)
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Tables{Tables: out}}, err
	}
	readTables(g, c, m, call.GetRequest().GetFilter(), read)
}

// queryTables runs SQL over the tables that the caller may see.
func queryTables(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	req := m.GetQueryTables()
	read := func(ctx context.Context, r *kbtables.Reader) (*nodev1.KnowledgeBaseReply, error) {
		out, err := r.Query(ctx, req)
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_TableResult{TableResult: out}}, err
	}
	readTables(g, c, m, req.GetFilter(), read)
}

// checkTableDeclaration precedes decideDeclareTable, because it scans the documents and reads a file.
func checkTableDeclaration(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	readTables(g, c, m, "", func(ctx context.Context, r *kbtables.Reader) (*nodev1.KnowledgeBaseReply, error) {
		out, err := r.Check(ctx, m.GetCheckTableDeclaration())
		return tableDeclaredReply(out), err
	})
}

func decideDeclareTable(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
	d := m.GetDeclareTable()
	layout := records.LayoutOf(d)
	if layout.DeclaresFractions() && !g.cfg.Allows(kb.FeatureTableReadings) {
		return decision{}, kb.UpgradeUnfinished()
	}
	events, err := g.kb.DeclareTable(d.GetTable(), d.GetDocumentId(), layout)

	// The reply is stored under the idempotency key, so it has nothing that an erasure would have to remove.
	reply := func() *nodev1.KnowledgeBaseReply { return tableDeclaredReply(&granaryv1.DeclareTableResponse{}) }
	return decision{events: events, reply: reply}, err
}

// readingOf returns the batch of some records, and the reading that comes with them or else the stored one.
func readingOf(g *kbGrain, call *nodev1.UpsertDocuments) (batch string, _ kb.TableReading) {
	if len(call.GetDocuments()) == 0 || !g.cfg.Allows(kb.FeatureTableReadings) {
		return "", kb.TableReading{}
	}

	batch = call.GetDocuments()[0].GetSpec().GetBatch()
	if call.GetReading() == nil {
		return batch, g.kb.TableReading(batch)
	}
	return batch, records.ReadingOf(call.GetReading())
}

func tableDeclaredReply(out *granaryv1.DeclareTableResponse) *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_TableDeclared{TableDeclared: out}}
}

// listTableDeclarations shows a restricted caller the declaration for a name only if it asks for that name, as an
// import does.
func listTableDeclarations(g *kbGrain, m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	name, l := m.GetListTableDeclarations().GetTable(), newLister(g)

	out := &granaryv1.ListTableDeclarationsResponse{}
	for _, d := range kbtables.Declarations(g.kb.Tables.Declarations(), l.Docs, l.Hides) {
		isListed := d.GetDocumentId() != "" || !g.kb.Access.IsRestricted()
		if name != "" {
			isListed = tablequery.IsWithin(d.GetTable(), name)
		}
		if isListed {
			out.Declarations = append(out.Declarations, d)
		}
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_TableDeclarations{TableDeclarations: out}}
}

// readTables runs read off the mailbox, on the documents as they are now.
func readTables(
	g *kbGrain,
	c grain.Call,
	m *nodev1.KnowledgeBaseCall,
	filterText string,
	read func(context.Context, *kbtables.Reader) (*nodev1.KnowledgeBaseReply, error),
) {
	if !g.requireExists(c) {
		return
	}
	hidden := g.hiddenFields(m.GetHeader())
	filter, err := retrieval.ParseDocumentFilter(filterText, m.GetHeader(), hidden)
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}

	r := &kbtables.Reader{
		Tenant:     g.ID().Tenant,
		KB:         g.ID().ID,
		HidesField: hidden.Hides,
		Filter:     filter,
		Blobs:      g.cfg.Blobs,
		Engine:     g.cfg.Tables,
	}
	g.asCaller(m, func() {
		l := newLister(g)
		r.Docs = l.Docs
		r.Hides = func(d *kb.Document) bool { return l.Hides(d) || d.MayExpose(hidden) }
		r.Declarations = kbtables.Declarations(g.kb.Tables.Declarations(), l.Docs, l.Hides)
	})

	g.readAsync(c, func(ctx context.Context, _ storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		reply, err := read(ctx, r)
		if rejection, ok := errors.AsType[*apierror.Error](err); ok {
			return wire.ErrorReply(rejection), nil
		}
		return reply, err
	})
}
