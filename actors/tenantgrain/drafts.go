package tenantgrain

import (
	"slices"
	"strings"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// draftPrefix starts the names of the counters that track drafts. Draft contents are in the TTL store,
// which cannot be listed, so these counters enforce the limit and tell a knowledge base which drafts it
// has. A counter is named by knowledge base UID and draft ID; its epoch is the expiry time.
const draftPrefix = "drafts/"

// holdDraft registers, extends or releases a draft, and lists the drafts of its knowledge base.
func (g *tenantGrain) holdDraft(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_HoldDraft) {
	q := op.HoldDraft
	var set []storeapi.Counter
	clear := g.expireDrafts()
	name := q.GetUid() + "/" + q.GetDraft()
	held, exists := g.drafts[name]
	switch expiry := q.GetExpireTime().GetSeconds(); {
	case q.GetDraft() == "":
	case expiry == 0 && exists:
		delete(g.drafts, name)
		clear = append(clear, draftPrefix+name)
	case expiry == 0 || expiry == held:
	case !exists && len(g.drafts) >= kb.MaxDrafts:
		g.answer(c, errorReply(apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonTooMany,
			"the tenant has reached its limit of %d drafts; commit or delete one", len(g.drafts))))
		return
	default:
		g.drafts[name] = expiry
		set = append(set, storeapi.Counter{Name: draftPrefix + name, Epoch: expiry, Value: 1})
	}
	out := &nodev1.HeldDrafts{}
	for name := range g.drafts {
		if id, ok := strings.CutPrefix(name, q.GetUid()+"/"); ok {
			out.Drafts = append(out.Drafts, id)
		}
	}
	slices.Sort(out.Drafts)
	reply := &nodev1.TenantReply{Result: &nodev1.TenantReply_HeldDrafts{HeldDrafts: out}}
	if len(set)+len(clear) == 0 {
		g.answer(c, reply)
		return
	}
	g.commitCounters(c, reply, set, clear...)
}

// expireDrafts forgets the expired drafts and returns the counters to delete. It restores the
// drafts from the counters on first use.
func (g *tenantGrain) expireDrafts() (clear []string) {
	if g.drafts == nil {
		g.drafts = make(map[string]int64)
		for _, x := range g.counters {
			if name, ok := strings.CutPrefix(x.Name, draftPrefix); ok {
				g.drafts[name] = x.Epoch
			}
		}
	}
	now := g.cfg.Now().Unix()
	for name, expiry := range g.drafts {
		if expiry <= now {
			delete(g.drafts, name)
			clear = append(clear, draftPrefix+name)
		}
	}
	return clear
}
