package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const reasonAmbiguous = "DOCUMENT_AMBIGUOUS"

// named does something with a document that is given by its id or resource name, or by its
// display name if no document has that id and only one has that name.
func named[Res any](ctx context.Context, s *session, base, arg string, do func(name string) (Res, error)) (Res, error) {
	res, err := do(docName(base, arg))
	var rpc *connect.Error
	if strings.HasPrefix(arg, kbPrefix) || !errors.As(err, &rpc) || rpc.Code() != connect.CodeNotFound && rpc.Code() != connect.CodeInvalidArgument ||
		detailsOf(rpc).reason == kb.ReasonKnowledgeBaseNotFound {
		return res, err
	}
	const most = 5
	page, listErr := call(ctx, s, s.docs.ListDocuments,
		&granaryv1.ListDocumentsRequest{Parent: kbName(base), DisplayName: arg, PageSize: most})
	// Servers that do not know this filter list everything.
	var ids []string
	for _, d := range page.GetDocuments() {
		if d.GetDisplayName() == arg {
			ids = append(ids, shortDoc(d.GetName()))
		}
	}
	switch {
	case listErr != nil || len(ids) == 0:
		return res, err
	case len(ids) == 1:
		return do(docName(base, ids[0]))
	}
	return res, &failure{reason: reasonAmbiguous, cause: err,
		message: fmt.Sprintf("several documents are named %s; specify one by id: %s", oneLine(arg), strings.Join(ids, ", "))}
}
