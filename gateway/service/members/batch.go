package members

import (
	"context"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	maxBatchMembers = 200
	maxSkippedBytes = 250
	// replyTime is kept back from a batch's deadline, because the links of a lost response are lost too.
	replyTime = 2 * time.Second
)

var errNoAddress = apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
	"This was not read as an email address.")

// BatchCreateMembers implements the service.
func (s members) BatchCreateMembers(
	ctx context.Context,
	req *v1.BatchCreateMembersRequest,
) (*v1.BatchCreateMembersResponse, error) {
	list := parseAddressList(req.GetList())
	if n := len(list.addresses); n == 0 || n > maxBatchMembers {
		return nil, apierror.InvalidField(
			"list",
			fmt.Sprintf("must have 1 to %d email addresses, not %d", maxBatchMembers, n),
		)
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) > 2*replyTime {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-replyTime))
		defer cancel()
	}

	out := &v1.BatchCreateMembersResponse{}
	for _, address := range list.addresses {
		added, err := s.addListed(ctx, req, address)
		if err != nil && len(out.GetAdded()) == 0 && !isAboutAddress(err) {
			return nil, err // the others would fail alike, and there is no link to lose yet
		}
		if err != nil {
			out.Skipped = append(out.Skipped, skippedEntry(address, err))
			continue
		}
		out.Added = append(out.Added, added)
	}
	for _, text := range list.ignored {
		out.Skipped = append(out.Skipped, skippedEntry(text, errNoAddress))
	}

	// The response has the warnings. As headers, those of many members would exceed the limits of proxies.
	rpc.DropWarnings(ctx)

	// All addresses share the time for this check. Those that it does not reach get a warning that says so.
	check, cancel := context.WithTimeout(ctx, service.SurveyTimeout)
	defer cancel()
	for _, added := range out.GetAdded() {
		added.Warnings = append(added.Warnings, s.describeAllowedDocuments(check, added.GetMember())...)
	}
	return out, nil
}

// addListed adds one member of a batch.
func (s members) addListed(
	ctx context.Context,
	batch *v1.BatchCreateMembersRequest,
	address string,
) (*v1.CreateMemberResponse, error) {
	req := &v1.CreateMemberRequest{
		Email:          address,
		Grants:         batch.GetGrants(),
		Groups:         batch.GetGroups(),
		InvitationTtl:  batch.GetInvitationTtl(),
		SkipInvitation: batch.GetSkipInvitation(),
	}
	if tenant.NormalizeEmail(address) == "" || s.Validate(req) != nil {
		return nil, errNoAddress
	}

	return s.add(ctx, req, func(call *nodev1.TenantCall) (*nodev1.TenantReply, error) {
		if err := s.Auth.Reauthenticate(ctx); err != nil {
			return nil, err
		}
		h, err := caller.NewHeader(ctx, "")
		if err != nil {
			return nil, err
		}

		h.Method, h.IdempotencyKey = "", "" // one key cannot stand for several writes
		return s.AskTenantWith(ctx, call, h)
	})
}

func isAboutAddress(err error) bool {
	return errors.Is(err, errNoAddress) || apierror.Is(err, apierror.ReasonMemberExists)
}

func skippedEntry(text string, err error) *v1.SkippedEntry {
	out := &v1.SkippedEntry{
		Text:    clip.Bytes(text, maxSkippedBytes),
		Reason:  apierror.ReasonUnavailable,
		Message: "The member may not have been added. Send this address again.",
	}
	if e, ok := errors.AsType[*apierror.Error](err); ok {
		out.Reason, out.Message = e.Reason, e.Message
	}
	return out
}
