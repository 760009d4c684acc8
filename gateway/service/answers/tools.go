package answers

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// toolAPI serves the reads of tools inside a call of Ask. It implements answering.Backend.
type toolAPI struct {
	*base
	asUser *v1.EndUser
}

// actingAs returns a context for further reads of a call. The audit record keeps the revision and the reason of its search.
func actingAs(ctx context.Context, user *v1.EndUser) context.Context {
	own := *caller.FromContext(ctx)
	own.AsUser = user
	return caller.WithCall(ctx, &own)
}

// Search implements tools.Searches.
func (a toolAPI) Search(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error) {
	req.AsUser = a.asUser
	req.Retrieval = cmp.Or(req.GetRetrieval(), &v1.RetrievalConfig{})
	req.Retrieval.GroupBy = new("") // an answer needs every variant

	if err := a.Validate(req); err != nil {
		return nil, err
	}
	return a.cfg.Searcher.Search(actingAs(ctx, a.asUser), req)
}

// SearchQuestion implements answering.Backend.
func (a toolAPI) SearchQuestion(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error) {
	return a.cfg.Searcher.SearchQuestion(ctx, req)
}

// SearchDerived implements answering.Backend.
func (a toolAPI) SearchDerived(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error) {
	return a.cfg.Searcher.SearchDerived(ctx, req)
}

// AdmitStep implements answering.Backend.
func (a toolAPI) AdmitStep(ctx context.Context) error { return a.Auth.AdmitStep(ctx) }

// Reauthenticate implements answering.Backend.
func (a toolAPI) Reauthenticate(ctx context.Context) error { return a.Auth.Reauthenticate(ctx) }

// ListFacets implements tools.Searches.
func (a toolAPI) ListFacets(ctx context.Context, req *v1.ListFacetsRequest) (*v1.ListFacetsResponse, error) {
	if err := a.Validate(req); err != nil {
		return nil, err
	}
	return a.cfg.Searcher.ListFacets(actingAs(ctx, a.asUser), req)
}

// GetDocument implements tools.Documents.
func (a toolAPI) GetDocument(ctx context.Context, req *v1.GetDocumentRequest) (*v1.GetDocumentResponse, error) {
	reply, err := a.askOwner(
		ctx,
		req,
		req.GetName(),
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetDocument{GetDocument: req}},
	)
	return &v1.GetDocumentResponse{Document: reply.GetDocument()}, err
}

// ListChunks implements tools.Documents.
func (a toolAPI) ListChunks(ctx context.Context, req *v1.ListChunksRequest) (*v1.ListChunksResponse, error) {
	reply, err := a.askOwner(
		ctx,
		req,
		req.GetParent(),
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListChunks{ListChunks: req}},
	)
	return rpc.Result(reply.GetChunks(), err)
}

// GetImage implements evidence.Images.
func (a toolAPI) GetImage(ctx context.Context, req *v1.GetImageRequest) (*v1.GetImageResponse, error) {
	// The deadline of an answer is too far away for a picture that the answer can do without.
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()

	call := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetImage{GetImage: req}}
	reply, err := a.askOwner(ctx, req, req.GetName(), call)
	return rpc.Result(reply.GetImage(), err)
}

func (a toolAPI) askOwner(
	ctx context.Context,
	req proto.Message,
	document string,
	call *nodev1.KnowledgeBaseCall,
) (*nodev1.KnowledgeBaseReply, error) {
	owner, err := rpc.DocumentOwner("name", document)
	if err == nil {
		err = a.Validate(req)
	}
	if err != nil {
		return nil, err
	}
	return a.AskKnowledgeBase(actingAs(ctx, a.asUser), owner, call, "")
}

// ListTables implements tools.Tables.
func (a toolAPI) ListTables(ctx context.Context, req *v1.ListTablesRequest) (*v1.ListTablesResponse, error) {
	return a.FindTables(ctx, req, "", nil)
}

// FindTables implements evidence.API.
func (a toolAPI) FindTables(
	ctx context.Context,
	req *v1.ListTablesRequest,
	question string,
	documentIDs []string,
) (*v1.ListTablesResponse, error) {
	if err := a.Validate(req); err != nil {
		return nil, err
	}
	call := &nodev1.ListTables{Request: req, Question: question, DocumentIds: documentIDs}
	return a.cfg.Searcher.FindTables(actingAs(ctx, a.asUser), call)
}

// QueryTables implements tools.Tables.
func (a toolAPI) QueryTables(ctx context.Context, req *v1.QueryTablesRequest) (*v1.QueryTablesResponse, error) {
	if err := a.Validate(req); err != nil {
		return nil, err
	}
	return a.cfg.Searcher.RunSQL(actingAs(ctx, a.asUser), req)
}
