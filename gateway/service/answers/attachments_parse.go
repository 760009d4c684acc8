package answers

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/gateway/admission"
	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/llm"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// AttachmentParser parses a file in the sandbox. If the file is at fault, its error is a *apierror.Error.
type AttachmentParser func(context.Context, attachment.Upload) (*attachment.File, error)

const (
	// maxParseTime is for all files of a question.
	maxParseTime = 5 * time.Minute
	// otherRequestBytes is more than the rest of a request usually has.
	otherRequestBytes = 64 << 10
)

// takeAttachments parses the files of a request, and removes them from it. That happens before the question is saved or
// queued, so a bad file leaves nothing behind, and a waiting question holds only what the answer reads.
func (s answers) takeAttachments(
	ctx context.Context,
	req *v1.AskRequest,
	model *answering.LLM,
	send func(*v1.AskResponse) error,
) (out answering.Attachments, err error) {
	uploads := req.GetAttachments()
	if len(uploads) == 0 {
		out.Files, err = conversations(s).readReplacedAttachments(ctx, req)
		out.Own = len(out.Files)
		return out, err
	}
	req.Attachments = nil

	if req.GetProgress() {
		beating, _ := repeatProgress(ctx, req.GetQuestion(), send)
		defer llm.StartHeartbeat(beating)()
	}

	out, err = s.parseAttachments(ctx, req, uploads, model.ImageSize())
	if refusal, ok := errors.AsType[*apierror.Error](err); ok && !slices.ContainsFunc(uploads, isRequired) {
		out, err = answering.Attachments{Gaps: []string{describeLeftOut(uploads, refusal)}}, nil
	}

	if _, _, _, isOfAdapter := inprocess.Caller(ctx); !isOfAdapter { // an adapter still has its copy
		admission.Shrink(ctx, int64(otherRequestBytes+attachment.TotalSize(out.Files)))
	}
	return out, err
}

func isRequired(a *v1.Attachment) bool { return !a.GetBestEffort() }

// isCurrent reports whether a file came with the question itself, and not with an earlier turn.
func isCurrent(a *v1.Attachment) bool { return isRequired(a) || a.GetCurrent() }

func nameOf(a *v1.Attachment) string { return cmp.Or(singleLine(a.GetName()), "attachment") }

// describeLeftOut names the files that are not read for one reason.
func describeLeftOut(uploads []*v1.Attachment, why *apierror.Error) string {
	var names []string
	for _, a := range uploads[:min(len(uploads), attachment.MaxFiles)] {
		names = append(names, strconv.Quote(nameOf(a)))
	}
	if more := len(uploads) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return "These attachments were left out: " + strings.Join(names, ", ") + ". " + why.Message
}

func (s answers) parseAttachments(
	ctx context.Context,
	req *v1.AskRequest,
	uploads []*v1.Attachment,
	imageSize int,
) (out answering.Attachments, err error) {
	if caller.FromContext(ctx).Principal.Public != nil {
		return out, apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
			"A public key cannot attach files.")
	}

	chosen, excess, err := withinLimits(uploads)
	if err != nil {
		return out, err
	}
	if len(excess) > 0 {
		out.Gaps = append(out.Gaps, describeLeftOut(excess, attachment.TooLargeError()))
	}

	limits, err := s.readLimits(ctx)
	if err != nil {
		return out, err
	}

	parsing, cancel := context.WithTimeout(ctx, maxParseTime)
	defer cancel()
	for _, a := range chosen {
		file, err := s.parseAttachment(parsing, a, limits, imageSize)
		if err != nil && parsing.Err() != nil && ctx.Err() == nil {
			err = apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonAttachmentTooLarge,
				"The attachment %q was not read within %.0f minutes.", a.GetName(), maxParseTime.Minutes())
		}

		switch refusal, isRefused := errors.AsType[*apierror.Error](err); {
		case isRefused && a.GetBestEffort():
			out.Gaps = append(out.Gaps, refusal.Message)
		case err != nil && a.GetBestEffort() && ctx.Err() == nil:
			s.Log.WarnContext(ctx, "failed to parse an attachment", "error", err)
			out.Gaps = append(out.Gaps, fmt.Sprintf("The attachment %q cannot be read at the moment.", nameOf(a)))
		case err != nil:
			return out, err
		default:
			out.Add(file)
			attachment.TruncateAll(out.Files, attachment.MaxTextBytes)
			if isCurrent(a) { // these come first
				out.Own = len(out.Files)
			}
		}
	}
	return out, s.chooseKept(ctx, req, out.Files)
}

// withinLimits returns the required files, then the question's other files that fit, and then the last of earlier
// turns.
func withinLimits(uploads []*v1.Attachment) (chosen, excess []*v1.Attachment, _ error) {
	bytesLeft := attachment.MaxUploadBytes
	take := func(a *v1.Attachment) (fits bool) {
		size := len(a.GetContent()) + len(a.GetText())
		if fits = size <= bytesLeft && len(chosen) < attachment.MaxFiles; fits {
			chosen = append(chosen, a)
			bytesLeft -= size
		}
		return fits
	}

	for _, a := range uploads {
		if isRequired(a) && !take(a) {
			return nil, nil, attachment.TooLargeError()
		}
	}
	for _, a := range uploads {
		if !isRequired(a) && isCurrent(a) && !take(a) {
			excess = append(excess, a)
		}
	}
	for _, a := range slices.Backward(uploads) {
		if !isCurrent(a) && !take(a) {
			excess = append(excess, a)
		}
	}
	return chosen, excess, nil
}

func (s answers) readLimits(ctx context.Context) (*v1.TenantLimits, error) {
	reply, err := s.askOwnTenant(
		ctx,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_Get{Get: &v1.GetTenantRequest{}}},
	)
	return reply.GetTenant().GetLimits(), err
}

// askOwnTenant asks as the system, because a viewer may not read the tenant's quotas.
func (s answers) askOwnTenant(ctx context.Context, call *nodev1.TenantCall) (*nodev1.TenantReply, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	return s.AskTenantWith(ctx, call, caller.SystemHeader(caller.FromContext(ctx).Principal.Tenant))
}

func (s answers) parseAttachment(
	ctx context.Context,
	a *v1.Attachment,
	limits *v1.TenantLimits,
	imageSize int,
) (*attachment.File, error) {
	upload := attachment.Upload{
		Name:      nameOf(a),
		MediaType: a.GetMediaType(),
		Content:   a.GetContent(),
		Tenant:    caller.FromContext(ctx).Principal.Tenant,
		MaxSlots:  int(limits.GetConcurrentProcessing()),
		ImageSize: imageSize,
	}

	switch hasContent, hasText := len(a.GetContent()) > 0, a.GetText() != ""; {
	case hasContent && hasText:
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "attachments",
			"An attachment has either content or text, but not both.")
	case hasText:
		upload.Content, upload.MediaType = []byte(a.GetText()), cmp.Or(upload.MediaType, "text/plain")
	case !hasContent:
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonAttachmentUnreadable,
			"The attachment %q cannot be read: it has no content.", upload.Name)
	}

	file, err := s.cfg.ParseAttachment(ctx, upload)
	if err != nil {
		return nil, err
	}

	// A query over some rows would pass for one over all.
	if file.IsExcerpts = a.GetExcerpts(); file.IsExcerpts {
		file.Table = nil
	}

	digest := sha256.Sum256(upload.Content)
	file.ID = fmt.Sprintf("%.12x", sha256.Sum256(append(digest[:], upload.Name...)))
	return file, nil
}
