package tenancy

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/personaldata"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/personal"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ExportEndUser implements the service.
func (s erasures) ExportEndUser(ctx context.Context, req *v1.ExportEndUserRequest) (*v1.ExportEndUserResponse, error) {
	person, err := s.findPerson(ctx, req.GetUser())
	if err != nil {
		return nil, err
	}

	out, err := personaldata.Of(ctx, s.Backend, s.cfg.Conversations, person).Export(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.addMembership(ctx, person, out); err != nil {
		return nil, err
	}

	// The export of somebody who has left nothing is empty, which is how a script can check an erasure.
	warnings := append(warnOfSharedSubject(person), out.GetWarnings()...)
	if out.Warnings = nil; proto.Size(out) > 0 {
		out.Person, out.Warnings = identityProto(person), warnings
	}
	rpc.Warn(ctx, warnings...)
	return out, nil
}

// addMembership adds a person's member and groups. Both go by the address, so those of its next holder are left out.
func (s erasures) addMembership(ctx context.Context, p tenant.Person, out *v1.ExportEndUserResponse) error {
	user := cmp.Or(p.Address, p.Name)
	holder, err := s.findMember(ctx, user)
	if err != nil || holder != nil && !p.IsMember() {
		return err
	}

	out.Member = holder
	out.Groups, err = s.groupsOf(ctx, user)
	return err
}

func (s erasures) groupsOf(ctx context.Context, user string) (groups []string, _ error) {
	get := &nodev1.TenantCall_GetAccess{GetAccess: &nodev1.GetAccess{Principals: []string{kb.UserPrefix + user}}}
	header := caller.SystemHeader(caller.FromContext(ctx).Principal.Tenant)
	reply, err := s.AskTenantWith(ctx, &nodev1.TenantCall{Operation: get}, header)

	for _, p := range reply.GetAccess().GetReader().GetPrincipals() {
		if group, ok := strings.CutPrefix(p, kb.GroupPrefix); ok {
			groups = append(groups, group)
		}
	}
	return groups, err
}

// EraseEndUser implements the service. The receipt is issued last, so it proves that every step succeeded.
func (s erasures) EraseEndUser(ctx context.Context, req *v1.EraseEndUserRequest) (*v1.EraseEndUserResponse, error) {
	person, err := s.findPerson(ctx, req.GetUser())
	if err != nil {
		return nil, err
	}
	out := &v1.EraseEndUserResponse{Person: identityProto(person), Warnings: warnOfSharedSubject(person)}
	requested := timestamppb.Now()

	content := personaldata.Of(ctx, s.Backend, s.cfg.Conversations, person)
	var erased personal.Counts
	var leftAlone []string
	removal, err := s.whileRemoving(ctx, person, func() (err error) {
		erased, leftAlone, err = content.Erase(ctx, personal.Erasure)
		return err
	})
	if err != nil {
		return nil, err
	}

	out.Receipt, err = s.issueReceipts(ctx, receiptIDs(person, req.GetUser()), requested, erased)
	if err != nil {
		return nil, err
	}

	out.ErasedFiles = int64(erased.Uploads)
	out.Warnings = append(out.Warnings, leftAlone...)
	if removal == nil && erased == (personal.Counts{}) && len(leftAlone) == 0 {
		out.Warnings = append(out.Warnings, nothingErased(person))
	}
	rpc.Warn(ctx, out.GetWarnings()...)
	out.Warnings = append(removal.GetWarnings(), out.Warnings...) // those of a grain are in the header already
	return out, nil
}

func nothingErased(p tenant.Person) string {
	if p.Address != "" {
		return "Nothing was erased: this former member has no feedback or conversation left."
	}
	return "Nothing was erased: no member, feedback or conversation has this user id. Check its spelling."
}

// receiptIDs returns the ids that get a receipt, with that for the caller first. Each id and spelling needs its own,
// because a restore repeats an erasure from the hash in its receipt. What the person has under an id that others have had
// too, a restore finds by the person's name.
func receiptIDs(p tenant.Person, given string) []string {
	ids := personaldata.SpellingsOf(p)
	if at := slices.Index(ids, given); at > 0 {
		ids[0], ids[at] = ids[at], ids[0]
	}
	return ids
}

// issueReceipts issues a receipt for each id, and returns that of the first, which has the counts.
func (s erasures) issueReceipts(
	ctx context.Context,
	ids []string,
	requested *timestamppb.Timestamp,
	erased personal.Counts,
) (*v1.ErasureReceipt, error) {
	for _, id := range ids[1:] {
		other := &nodev1.IssueUserReceipt{User: id, RequestTime: requested}
		if _, err := personaldata.AskTenant(ctx, s.Backend, receiptCall(other)); err != nil {
			return nil, personaldata.AwaitUpgrade(err)
		}
	}

	reply, err := s.AskTenant(ctx, receiptCall(&nodev1.IssueUserReceipt{
		User:          ids[0],
		RequestTime:   requested,
		Feedback:      int64(erased.Feedback),
		Conversations: int64(erased.Conversations),
	}), "")
	if err != nil {
		return nil, personaldata.AwaitUpgrade(err)
	}
	return receiptProto(storeapi.Receipt{Body: reply.GetReceipt()})
}

func receiptCall(issue *nodev1.IssueUserReceipt) *nodev1.TenantCall {
	return &nodev1.TenantCall{Operation: &nodev1.TenantCall_IssueUserReceipt{IssueUserReceipt: issue}}
}
