package content

import (
	"context"
	"math"
	"path"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ListRevisions implements the service.
func (s knowledgeBases) ListRevisions(
	ctx context.Context,
	req *v1.ListRevisionsRequest,
) (*v1.ListRevisionsResponse, error) {
	return askNamed(
		ctx,
		s,
		&req.Name,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListRevisions{ListRevisions: req}},
		"",
		(*nodev1.KnowledgeBaseReply).GetRevisions,
	)
}

// RestoreKnowledgeBase implements the service.
func (s knowledgeBases) RestoreKnowledgeBase(
	ctx context.Context,
	req *v1.RestoreKnowledgeBaseRequest,
) (*v1.RestoreKnowledgeBaseResponse, error) {
	out, err := askNamed(
		ctx,
		s,
		&req.Name,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Restore{Restore: req}},
		rpc.TakeRequestID(&req.RequestId),
		(*nodev1.KnowledgeBaseReply).GetRestored,
	)
	if err != nil {
		return nil, err
	}
	erased, err := s.erasedSince(ctx, req, out.GetPreviousRevision())
	switch {
	case err != nil && !req.GetValidateOnly():
		return nil, apierror.Errorf(
			apierror.CodeUnavailable,
			apierror.ReasonInDoubt,
			"The restore was committed, but the documents erased since that revision could not be listed. Retry the request.",
		).After(time.Second)
	case err != nil:
		return nil, err
	case len(erased) == 0:
		return out, nil
	}
	whole := &v1.RestoreKnowledgeBaseResponse{Documents: erased, Counts: map[string]int64{"ERASED": int64(len(erased))}}
	proto.Merge(whole, out)
	whole.Documents = whole.Documents[:min(len(whole.Documents), kb.MaxRestoredListed)]
	return whole, nil
}

// erasedSince lists the documents that were there at a restore's revision, and deleted until
// another. Only the journal knows of them.
func (s knowledgeBases) erasedSince(
	ctx context.Context,
	req *v1.RestoreKnowledgeBaseRequest,
	until int64,
) (erased []*v1.RestoredDocument, err error) {
	name, only, newer := req.GetName(), req.GetDocumentIds(), make(map[string]bool)
	for at := req.GetRevision(); at < until; {
		page, err := askNamed(ctx, s, &name, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ReadEvents{
			ReadEvents: &nodev1.ReadEvents{
				AfterRevision: at,
				Limit:         int32(min(until-at, math.MaxInt32)),
			},
		}}, "", (*nodev1.KnowledgeBaseReply).GetEvents)
		if err != nil {
			return nil, err
		}
		if len(page.GetEvents()) == 0 {
			return nil, rpc.ErrReply
		}
		for _, e := range page.GetEvents() {
			at = e.GetRevision()
			switch doc := e.GetDocument(); {
			case e.GetType() == (*kb.DocumentAdded)(nil).Type() && e.GetVersion() == 1:
				newer[doc] = true
			case e.GetType() == (*kb.DocumentDeleteRequested)(nil).Type() && !newer[doc] && (len(only) == 0 || slices.Contains(only, path.Base(doc))):
				erased = append(erased, &v1.RestoredDocument{
					Document: doc,
					Outcome:  v1.RestoreOutcome_RESTORE_OUTCOME_ERASED,
				})
			}
		}
	}
	return erased, nil
}

// askNamed normalizes the name in a request, and returns the result of that knowledge base.
func askNamed[T any](ctx context.Context, s knowledgeBases, name *string, msg *nodev1.KnowledgeBaseCall, key string,
	result func(*nodev1.KnowledgeBaseReply) *T,
) (*T, error) {
	reply, err := s.To(rpc.NormalizeKnowledgeBase("name", name)).Ask(ctx, msg, key)
	return rpc.Result(result(reply), err)
}
