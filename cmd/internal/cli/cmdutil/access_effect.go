package cmdutil

import (
	"context"
	"errors"
	"path"

	"connectrpc.com/connect/v2"
	"github.com/spf13/pflag"

	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

type accessPreview = granaryv1.PreviewAccessChangeRequest

var errNoAccessPreview = &Failure{Message: "the server cannot preview a change of a rule until it is upgraded"}

// AddAccessDryRunFlag adds --dry-run to a command that changes an access rule.
func AddAccessDryRunFlag(f *pflag.FlagSet) *bool {
	return f.Bool("dry-run", false, "show who would gain and lose which documents, and change nothing")
}

// DocumentPreview returns the request that previews a change of a document's rule. Without a rule and an edit, the
// change removes the rule.
func DocumentPreview(base, name string, rule *granaryv1.AccessRule, edit *granaryv1.AccessRuleEdit) *accessPreview {
	req := newAccessPreview(base, rule, edit)
	req.Subject = &granaryv1.PreviewAccessChangeRequest_DocumentId{DocumentId: path.Base(name)}
	return req
}

// FolderPreview is [DocumentPreview] for a folder.
func FolderPreview(base, folder string, rule *granaryv1.AccessRule, edit *granaryv1.AccessRuleEdit) *accessPreview {
	req := newAccessPreview(base, rule, edit)
	req.Subject = &granaryv1.PreviewAccessChangeRequest_Folder{Folder: folder}
	return req
}

// ConnectorPreview is [DocumentPreview] for a connector or a website.
func ConnectorPreview(base, name string, rule *granaryv1.AccessRule, edit *granaryv1.AccessRuleEdit) *accessPreview {
	return FolderPreview(base, kb.ItemScheme+path.Base(name), rule, edit)
}

// NamedRulePreview is [DocumentPreview] for a named rule.
func NamedRulePreview(base, id string, rule *granaryv1.AccessRule, edit *granaryv1.AccessRuleEdit) *accessPreview {
	req := newAccessPreview(base, rule, edit)
	req.Subject = &granaryv1.PreviewAccessChangeRequest_RuleId{RuleId: id}
	return req
}

func newAccessPreview(base string, rule *granaryv1.AccessRule, edit *granaryv1.AccessRuleEdit) *accessPreview {
	req := &accessPreview{KnowledgeBase: resource.KBName(base)}
	switch {
	case edit != nil:
		req.Change = &granaryv1.PreviewAccessChangeRequest_AccessEdit{AccessEdit: edit}
	case rule != nil:
		req.Change = &granaryv1.PreviewAccessChangeRequest_Access{Access: rule}
	default:
		req.Change = &granaryv1.PreviewAccessChangeRequest_Remove{Remove: true}
	}
	return req
}

// PreviewAccess asks for the effect of a change, and prints the warnings that it would give.
func (s *Session) PreviewAccess(
	ctx context.Context,
	req *accessPreview,
) (*granaryv1.PreviewAccessChangeResponse, error) {
	res, err := Call(ctx, s, s.Rules.PreviewAccessChange, req)
	if connect.CodeOf(err) == connect.CodeUnimplemented || ReasonOf(err) == apierror.ReasonUpgradeUnfinished {
		return nil, errNoAccessPreview
	}

	for _, warning := range res.GetWarnings() {
		s.Warn(warning)
	}
	return res, err
}

// ShowAccessPreview prints the effect of a change as the command's result.
func (s *Session) ShowAccessPreview(ctx context.Context, out *output.Printer, req *accessPreview) error {
	return out.ShowAccessPreview(s.PreviewAccess(ctx, req))
}

// NoteAccessPreview prints the effect of a change beside another result, which an earlier release also has.
func (s *Session) NoteAccessPreview(ctx context.Context, out *output.Printer, req *accessPreview) error {
	res, err := s.PreviewAccess(ctx, req)
	if errors.Is(err, errNoAccessPreview) {
		s.Warn(errNoAccessPreview.Message)
		return nil
	}

	out.NoteEffect(res.GetEffect())
	return err
}
