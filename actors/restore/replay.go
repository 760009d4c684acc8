package restore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"sort"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/tenantgrain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// ReplayConfig describes the replay of one tenant. From is the newer backup, and To the restored cluster.
type ReplayConfig struct {
	Config
	// DryRun lists the items and changes nothing. It needs an Asker only to list drafts.
	DryRun bool
	// Conversations holds what end users have asked.
	Conversations storeapi.TTLStore
}

// replayer repeats what a newer backup has erased and revoked, through ordinary calls to the grains.
type replayer struct {
	*job
	cfg ReplayConfig
}

// Replay repeats, after a full restore, the erasures and revocations that only a newer backup has. It considers the events
// after the point where the two journals part, so an older backup changes nothing. Each failure becomes a warning, and
// the replay can be repeated.
func Replay(ctx context.Context, cfg ReplayConfig) *granaryv1.RestoreBackupResponse {
	r := replayer{newJob(cfg.Config), cfg}
	if err := r.replayTenant(ctx); err != nil {
		r.warn("%s: %v", r.result.GetTenant(), err)
	}
	return r.result
}

// fullName returns the name under which an item of the tenant is listed.
func (r replayer) fullName(item string) string {
	return strings.TrimSuffix(r.result.GetTenant()+"/"+item, "/")
}

// repeat lists an item of the tenant and changes it, unless the operator wants it back.
func (r replayer) repeat(item string, change func() error) {
	name := r.fullName(item)
	if !r.withhold(name) || r.cfg.DryRun {
		return
	}
	if err := ignoreNotFound(change()); err != nil {
		r.result.Withheld = r.result.GetWithheld()[:len(r.result.GetWithheld())-1]
		r.warn("%s: %v", name, err)
	}
}

func (r replayer) repeatInTenant(ctx context.Context, item string, call *nodev1.TenantCall) {
	r.repeat(item, func() error {
		_, err := r.askTenant(ctx, "", call)
		return err
	})
}

func (r replayer) replayTenant(ctx context.Context) error {
	id := storeapi.Identity{Kind: grain.KindTenant, Tenant: r.tenant(), ID: r.tenant()}
	present, err := r.readTenant(ctx, r.To)
	if apierror.Is(err, apierror.ReasonTenantNotFound) {
		return nil
	}
	first, firstErr := r.To.Events(ctx, id, 0, 1)
	if err = cmp.Or(err, firstErr, r.compareReceipts(ctx, r.To, r.From)); err != nil || len(first) == 0 {
		return err
	}
	newer, err := r.readTenant(ctx, r.From)
	if err != nil && !apierror.Is(err, apierror.ReasonTenantNotFound) {
		return err
	}
	if newer.Since().After(first[0].Time) { // it was erased after the restored tenant was created
		r.revoke(ctx, &tenant.DeleteRequested{})
		return nil
	}
	var missed []kb.Event
	if _, err := r.eachMissed(ctx, id, func(_ time.Time, e kb.Event) { missed = append(missed, e) }); err != nil {
		return err
	}
	err = errors.Join(r.replayContent(ctx, present, missed), r.eraseUsers(ctx), r.eraseAnswerLog(ctx, missed))
	for _, e := range present.MissedRevocations(newer, missed) { // last, because a suspended tenant refuses writes
		r.revoke(ctx, e)
	}
	return err
}

// replayContent repeats the deletions of files, the changes within knowledge bases, and last the deletions of those.
// In that order the deleted documents of a deleted knowledge base get receipts here too, which a later restore needs.
func (r replayer) replayContent(ctx context.Context, present *tenant.Tenant, missed []kb.Event) (err error) {
	for _, e := range missed {
		if e, ok := e.(*tenant.FileDeleteRequested); ok {
			rows, readErr := r.To.Files(ctx, r.tenant(), []string{e.ID})
			if err = cmp.Or(err, readErr); len(rows) > 0 {
				r.repeatInTenant(ctx, filePrefix+e.ID, deleteFileCall(e.ID))
			}
		}
	}

	hasReceipts := make(map[string]bool) // by the name of a knowledge base
	for target := range r.erased {
		if name, _, ok := strings.Cut(target, "/documents/"); ok {
			hasReceipts[name] = true
		}
	}
	entries, _ := present.List("", math.MaxInt)
	for _, entry := range entries {
		err = errors.Join(err, r.replayKnowledgeBase(ctx, entry.ID, hasReceipts[wire.KBName(entry.ID)]))
	}

	for _, e := range missed {
		if e, ok := e.(*tenant.KBUnregistered); ok && present.ListsUID(e.ID, e.UID) {
			r.repeatInKnowledgeBase(ctx, e.ID, wire.KBName(e.ID), deleteKnowledgeBaseCall())
		}
	}
	return err
}

// revoke makes the call that leads to an event of [tenant.Tenant.MissedRevocations].
func (r replayer) revoke(ctx context.Context, revocation kb.Event) {
	item, call := "", &nodev1.TenantCall{}
	switch e := revocation.(type) {
	case *tenant.KeyRevoked:
		item = "apiKeys/" + e.ID
		call.Operation = &nodev1.TenantCall_RevokeKey{
			RevokeKey: &granaryv1.RevokeApiKeyRequest{Name: e.ID},
		}
	case tenant.MemberRevocation:
		item = tenant.MemberPrefix + e.MemberEmail()
		if e.MemberEmail() == tenant.SCIMName {
			item = tenant.SCIMName
		}
		data, err := json.Marshal(e)
		if err != nil {
			r.repeat(item, func() error { return err })
			return
		}
		call.Operation = &nodev1.TenantCall_RepeatMemberRevocation{
			RepeatMemberRevocation: &nodev1.RepeatMemberRevocation{Type: e.Type(), Data: data},
		}
		if removed, isRemoval := e.(*tenant.MemberRemoved); isRemoval {
			r.repeat(item, func() error { return r.removeMember(ctx, removed, call) })
			return
		}
	case *tenant.SignInPolicySet:
		item = "signInPolicy"
		call.Operation = &nodev1.TenantCall_UpdateSignInPolicy{
			UpdateSignInPolicy: &granaryv1.SignInPolicy{RequireSecondFactor: e.RequireSecondFactor},
		}
	case *tenant.ReviewSettingsSet:
		r.repeat(tenant.ReviewSettingsName, func() error { return r.narrowReview(ctx, e.ReviewSettings) })
		return
	case *tenant.WebhookRemoved:
		item = "webhooks/" + e.ID
		call.Operation = &nodev1.TenantCall_DeleteWebhook{
			DeleteWebhook: &granaryv1.DeleteWebhookRequest{Name: e.ID},
		}
	case *tenant.LLMSet:
		item = "llm"
		call.Operation = &nodev1.TenantCall_SetLlm{SetLlm: tenantgrain.SetLLMRequest(e.LLM)}
	case *tenant.LLMRemoved:
		item = "llm"
		call.Operation = &nodev1.TenantCall_DeleteLlm{DeleteLlm: &granaryv1.DeleteLlmRequest{}}
	case *tenant.IdentityProviderSet, *tenant.IdentityProviderRemoved:
		item = tenant.IdentityProviderName
		call = tenantgrain.RepeatProviderChange(e)
	case *tenant.RoleUnbound:
		item = "roles/" + e.Binding.Subject
		call.Operation = &nodev1.TenantCall_UnbindRole{
			UnbindRole: &granaryv1.RemoveRoleBindingRequest{
				Subject:       e.Binding.Subject,
				Workspace:     e.Binding.Grant.Workspace,
				KnowledgeBase: e.Binding.Grant.KnowledgeBase,
			},
		}
	case *tenant.RoleBound:
		g := e.Binding.Grant
		item = "roles/" + e.Binding.Subject
		call.Operation = &nodev1.TenantCall_BindRole{BindRole: &granaryv1.RoleBinding{
			Subject: e.Binding.Subject,
			Grant: &granaryv1.AccessGrant{
				Role:          string(g.Role),
				Workspace:     g.Workspace,
				KnowledgeBase: g.KnowledgeBase,
				AllDocuments:  g.AllDocuments,
			},
		}}
	case *tenant.GroupChanged:
		item = "groups/" + e.ID
		call.Operation = &nodev1.TenantCall_ChangeGroup{ChangeGroup: &nodev1.ChangeGroup{
			Group:  e.ID,
			Add:    e.Add,
			Remove: e.Remove,
		}}
	case *tenant.Suspended:
		item = "access"
		call.Operation = &nodev1.TenantCall_SuspendTenant{
			SuspendTenant: &granaryv1.SuspendTenantRequest{Reason: e.Reason},
		}
	case *tenant.DeleteRequested:
		call.Operation = &nodev1.TenantCall_DeleteTenant{
			DeleteTenant: &granaryv1.DeleteTenantRequest{UndeleteFor: durationpb.New(max(0, time.Until(e.PurgeAt)))},
		}
	}
	r.repeatInTenant(ctx, item, call)
}

// eachMissed visits the events of the backup that follow the last one that the cluster has too, and returns that one's
// number. Journals without a common event belong to different incarnations, and nothing is visited.
func (r replayer) eachMissed(
	ctx context.Context,
	id storeapi.Identity,
	visit func(time.Time, kb.Event),
) (int64, error) {
	owner, err := r.From.Owner(ctx, id)
	if errors.Is(err, storeapi.ErrNotFound) {
		return 0, nil
	}
	var common storeapi.Chain
	sort.Search(int(owner.Head-owner.Erased), func(i int) bool {
		theirs, theirErr := r.From.Events(ctx, id, owner.Erased+int64(i), 1)
		ours, ourErr := r.To.Events(ctx, id, owner.Erased+int64(i), 1)
		err = cmp.Or(err, theirErr, ourErr)
		if len(theirs) == 0 || len(ours) == 0 || !bytes.Equal(theirs[0].Hash, ours[0].Hash) {
			return true
		}
		common = storeapi.Chain{Seq: ours[0].Seq, Hash: ours[0].Hash}
		return false
	})
	if err != nil || common.Seq == 0 {
		return 0, err
	}
	return common.Seq, replayDecoded(ctx, r.From, id, common, func(e storeapi.Event, decoded kb.Event) error {
		visit(e.Time, decoded)
		return nil
	})
}
