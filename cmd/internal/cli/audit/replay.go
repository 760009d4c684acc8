package audit

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newReceiptReplayCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "replay FILE",
		Short: "Repeat the erasures in a list of receipts, after a restore",
		Long: `FILE is the output of "granary receipt list --json", saved before the restore. The command finds the
documents, files, knowledge bases and end users in it that exist again, and with --yes erases them.
It keeps what was created after its receipt. For revocations too, see "granary backup replay".`,
		Example: "  granary receipt replay receipts.json --yes",
		Args:    cmdutil.ExactArgs("FILE"),
	}
	yes := cmd.Flags().BoolP("yes", "y", false, "erase the items; otherwise they are only listed")
	cmd.RunE = a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
		saved := &granaryv1.ListErasureReceiptsResponse{}
		data, err := os.ReadFile(args[0])
		if err = cmp.Or(err, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(data, saved)); err != nil {
			return &cmdutil.Failure{Message: "cannot read the receipts: " + err.Error(), Cause: err}
		}

		r := &replayer{Session: s, out: out, erase: *yes, targets: make(map[string]bool)}
		for _, receipt := range saved.GetReceipts() {
			r.targets[receipt.GetTarget()] = true
		}
		return r.replayAll(ctx, saved.GetReceipts())
	})
	return cmd
}

// replayer repeats the erasures that a restore has undone.
type replayer struct {
	*cmdutil.Session
	out   *output.Printer
	erase bool
	users map[string]string // ids of the users who gave feedback, keyed by receipt target

	targets map[string]bool // of all receipts
}

func (r *replayer) replayAll(ctx context.Context, receipts []*granaryv1.ErasureReceipt) error {
	me, err := cmdutil.Call(ctx, r.Session, r.Access.WhoAmI, &granaryv1.WhoAmIRequest{})
	if err != nil {
		return err
	}
	if slices.ContainsFunc(receipts, func(e *granaryv1.ErasureReceipt) bool {
		return e.GetTenant() != resource.TenantID(me.GetTenant())
	}) {
		return cmdutil.Usagef("the receipts belong to another tenant than your credential")
	}
	if !slices.ContainsFunc(me.GetGrants(), func(g *granaryv1.AccessGrant) bool {
		return g.GetRole() == "admin" && g.GetWorkspace()+g.GetKnowledgeBase() == ""
	}) {
		return cmdutil.Usagef("this needs the admin role in the whole tenant, because hidden items would look erased")
	}
	for _, receipt := range receipts {
		_, err := cmdutil.Call(
			ctx,
			r.Session,
			r.Erasure.GetErasureReceipt,
			&granaryv1.GetErasureReceiptRequest{Name: receipt.GetName()},
		)
		if connect.CodeOf(err) == connect.CodeNotFound { // otherwise the backup includes this erasure
			err = r.replay(ctx, receipt)
		}
		if err != nil && connect.CodeOf(err) != connect.CodeNotFound {
			return err
		}
	}
	if !r.erase {
		r.out.Notef("nothing was erased; repeat the command with --yes")
	}
	return nil
}

// replay erases the target of a receipt, if it is older than the receipt.
func (r *replayer) replay(ctx context.Context, receipt *granaryv1.ErasureReceipt) error {
	created, erase, err := r.find(ctx, receipt.GetTarget())
	if err != nil || erase == nil || created.AsTime().After(receipt.GetRequestTime().AsTime()) {
		return err
	}
	verb := "would erase"
	if r.erase {
		verb, err = "erased", erase()
	}
	if err == nil {
		r.out.Printf("%s %s\n", verb, output.OneLine(receipt.GetTarget()))
	}
	return err
}

// find returns when a receipt's target was created, and a function that erases it.
func (r *replayer) find(
	ctx context.Context,
	name string,
) (created *timestamppb.Timestamp, erase func() error, err error) {
	s, id := r.Session, cmdutil.RequestID()
	switch {
	case strings.Contains(name, "/documents/"):
		res, err := cmdutil.Call(ctx, s, s.Docs.GetDocument, &granaryv1.GetDocumentRequest{Name: name})
		return res.GetDocument().GetCreateTime(), deferCall(
			ctx,
			s,
			s.Docs.DeleteDocument,
			&granaryv1.DeleteDocumentRequest{Name: name, RequestId: id},
		), err
	case strings.HasPrefix(name, resource.KBPrefix):
		res, err := cmdutil.Call(ctx, s, s.KBs.GetKnowledgeBase, &granaryv1.GetKnowledgeBaseRequest{Name: name})
		return res.GetKnowledgeBase().GetCreateTime(), deferCall(
			ctx,
			s,
			s.KBs.DeleteKnowledgeBase,
			&granaryv1.DeleteKnowledgeBaseRequest{Name: name, RequestId: id},
		), err
	case strings.HasPrefix(name, "files/"):
		res, err := cmdutil.Call(ctx, s, s.Files.GetFile, &granaryv1.GetFileRequest{Name: name, IncludePrivate: true})
		return res.GetFile().GetCreateTime(), deferCall(
			ctx,
			s,
			s.Files.DeleteFile,
			&granaryv1.DeleteFileRequest{Name: name, RequestId: id},
		), err
	}
	if r.users == nil {
		if err := r.loadUsers(ctx); err != nil {
			return nil, nil, err
		}
	}
	user, found := r.users[name]
	if !found {
		r.out.Notef("no listed feedback is from %s; to be sure, run granary user erase with that user's id",
			output.OneLine(name))
		return nil, nil, nil
	}
	return nil, func() error { return r.eraseUser(ctx, user) }, nil
}

// eraseUser erases a user. Of several holders of an address, it erases those who have a receipt under their own name.
func (r *replayer) eraseUser(ctx context.Context, user string) error {
	erase := func(user string) error {
		_, err := cmdutil.Call(ctx, r.Session, r.Erasure.EraseEndUser, &granaryv1.EraseEndUserRequest{User: user})
		return err
	}

	err := erase(user)
	refusal, isRefusal := errors.AsType[*connect.Error](err)
	if !isRefusal {
		return err
	}

	for name := range strings.FieldsSeq(cmdutil.DetailsOf(refusal).Metadata["candidates"]) {
		if r.targets[kb.UserTarget(name)] {
			if err = erase(name); err != nil {
				return err
			}
		}
	}
	return err
}

// loadUsers maps the hashed user ids in receipts back to real ids, by hashing the author of all feedback.
func (r *replayer) loadUsers(ctx context.Context) error {
	r.users = make(map[string]string)
	bases, err := cmdutil.ListAll(
		ctx,
		r.Session,
		r.KBs.ListKnowledgeBases,
		&granaryv1.ListKnowledgeBasesRequest{PageSize: cmdutil.PageSize},
	)
	for _, k := range bases.GetKnowledgeBases() {
		all, err := cmdutil.ListAll(ctx, r.Session, r.Search.ListFeedback, &granaryv1.ListFeedbackRequest{
			KnowledgeBase: k.GetName(),
			PageSize:      200,
		})
		if err != nil && connect.CodeOf(err) != connect.CodeNotFound {
			return err
		}
		for _, f := range all.GetFeedback() {
			for _, id := range kb.UserIDsOf(f.GetPrincipal()) {
				r.users[kb.UserTarget(id)] = id
			}
		}
	}
	return err
}

// deferCall binds an RPC to its request, so that the caller can decide later whether to send it.
func deferCall[Req, Res proto.Message](
	ctx context.Context,
	s *cmdutil.Session,
	method func(context.Context, Req) (Res, error),
	req Req,
) func() error {
	return func() error {
		_, err := cmdutil.Call(ctx, s, method, req)
		return err
	}
}
