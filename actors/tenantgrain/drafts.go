package tenantgrain

import (
	"slices"
	"strings"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// The drafts of a tenant are counted here, and it is here that a knowledge base learns
// which ones it has: what they hold is on the shelf, where nothing can be listed. One is a
// counter, called by its knowledge base and its id, whose epoch is when its time is over.

const draftPrefix = "drafts/"

// holdDraft counts a draft, or counts it no more, and tells of those of its knowledge base.
func (g *tenantGrain) holdDraft(c grain.Call, q *nodev1.HoldDraft) {
	if g.Err() != nil {
		c.Reply(nil, g.Err())
		return
	}
	if g.drafts == nil {
		g.drafts = make(map[string]int64)
		for _, x := range g.counters {
			if name, ok := strings.CutPrefix(x.Name, draftPrefix); ok {
				g.drafts[name] = x.Epoch
			}
		}
	}
	var set []journal.Counter
	var clear []string
	now := g.cfg.Now().Unix()
	for name, ends := range g.drafts {
		if ends <= now {
			delete(g.drafts, name)
			clear = append(clear, draftPrefix+name)
		}
	}
	name := q.GetUid() + "/" + q.GetDraft()
	held, there := g.drafts[name]
	switch ends := q.GetExpireTime().GetSeconds(); {
	case q.GetDraft() == "":
	case ends == 0 && there:
		delete(g.drafts, name)
		clear = append(clear, draftPrefix+name)
	case ends == 0 || ends == held:
	case !there && len(g.drafts) >= kb.MaxDrafts:
		g.answer(c, tenantError(kb.Errorf(kb.CodeResourceExhausted, kb.ReasonTooMany,
			"there are %d drafts, the most a tenant may have: commit or delete one", len(g.drafts))))
		return
	default:
		g.drafts[name] = ends
		set = append(set, journal.Counter{Name: draftPrefix + name, Epoch: ends, Value: 1})
	}
	out := &nodev1.HeldDrafts{}
	for name := range g.drafts {
		if id, mine := strings.CutPrefix(name, q.GetUid()+"/"); mine {
			out.Drafts = append(out.Drafts, id)
		}
	}
	slices.Sort(out.Drafts)
	reply := &nodev1.TenantReply{Result: &nodev1.TenantReply_HeldDrafts{HeldDrafts: out}}
	if len(set)+len(clear) == 0 {
		g.answer(c, reply)
		return
	}
	w, err := g.EnqueueCounters(set, clear...)
	if err != nil {
		c.Reply(nil, err)
		return
	}
	w.Done = grain.OrReply(c, func() { c.Reply(reply, nil) })
	g.Flush()
}
