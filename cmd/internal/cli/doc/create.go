package doc

import (
	"context"
	"errors"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// ensureKnowledgeBase implements --create. Only after a dry run can the knowledge base still be missing.
func (o *addOptions) ensureKnowledgeBase(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	kb string,
	sources int,
) (exists bool, err error) {
	name := resource.KBName(kb)
	id := resource.KBID(name)

	// Look first: whoever may add documents to a knowledge base need not have the permission to create one.
	_, err = cmdutil.CallWithRetry(ctx, s, s.KBs.GetKnowledgeBase, &granaryv1.GetKnowledgeBaseRequest{Name: name})
	if cmdutil.ReasonOf(err) != apierror.ReasonKnowledgeBaseNotFound {
		return err == nil, err
	}
	if o.dryRun {
		out.Notef("would create knowledge base %s, and add all sources (%d)", output.OneLine(id), sources)
		return false, nil
	}

	req := &granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: id, RequestId: cmdutil.RequestID()}
	switch _, err = cmdutil.CallWithRetry(ctx, s, s.KBs.CreateKnowledgeBase, req); {
	case cmdutil.ReasonOf(err) == apierror.ReasonKnowledgeBaseExists: // another client was faster
	case err != nil:
		return false, err
	default:
		out.Notef("created knowledge base %s", output.OneLine(id))
	}
	return true, nil
}

// suggestCreate adds a hint to the error for a missing knowledge base.
func (o *addOptions) suggestCreate(err error) error {
	failure, ok := errors.AsType[*cmdutil.Failure](err)
	if ok && !o.create && failure.Reason == apierror.ReasonKnowledgeBaseNotFound {
		failure.Notes = append(failure.Notes, "to create it with default settings, add --create")
	}
	return err
}
