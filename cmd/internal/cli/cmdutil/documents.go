package cmdutil

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// ReasonAmbiguous is reported only by the CLI: several documents have the given name.
const ReasonAmbiguous = "DOCUMENT_AMBIGUOUS"

// WithDocument calls do with the resource name of the document that arg identifies. arg is an id or a resource
// name. If no document has that id, it may also be a display name that only one document has.
func WithDocument[Res any](
	ctx context.Context,
	s *Session,
	base, arg string,
	do func(name string) (Res, error),
) (Res, error) {
	res, err := do(resource.DocName(base, arg))
	var rpc *connect.Error
	if strings.HasPrefix(arg, resource.KBPrefix) || !errors.As(err, &rpc) ||
		rpc.Code() != connect.CodeNotFound && rpc.Code() != connect.CodeInvalidArgument ||
		DetailsOf(rpc).Reason == apierror.ReasonKnowledgeBaseNotFound {
		return res, err
	}

	const maxMatches = 5
	page, listErr := Call(ctx, s, s.Docs.ListDocuments,
		&granaryv1.ListDocumentsRequest{Parent: resource.KBName(base), DisplayName: arg, PageSize: maxMatches})

	// Older servers ignore the display name filter and list all documents.
	var ids []string
	for _, d := range page.GetDocuments() {
		if d.GetDisplayName() == arg {
			ids = append(ids, resource.DocID(d.GetName()))
		}
	}

	switch {
	case listErr != nil || len(ids) == 0:
		return res, err
	case len(ids) == 1:
		return do(resource.DocName(base, ids[0]))
	}

	return res, &Failure{
		Reason: ReasonAmbiguous,
		Cause:  err,
		Message: fmt.Sprintf("several documents are named %s; specify one by id: %s",
			output.OneLine(arg), strings.Join(ids, ", ")),
	}
}

// DocumentID finds a document by its id or display name.
func (s *Session) DocumentID(ctx context.Context, base, arg string) (string, error) {
	res, err := WithDocument(ctx, s, base, arg, func(name string) (*granaryv1.GetDocumentResponse, error) {
		return Call(ctx, s, s.Docs.GetDocument, &granaryv1.GetDocumentRequest{Name: name})
	})
	return resource.DocID(res.GetDocument().GetName()), err
}
