package multisearch

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A user may ask all their knowledge bases at once, and each has its own editors. So only one that contributes to the
// result may learn the query, or decide how a question is searched.

// isConfident reports whether the member's last reply has hits that are not doubtful.
func (m *member) isConfident() bool {
	found := m.reply.GetSearch()
	return m.err == nil && len(found.GetHits()) > 0 && !found.GetDoubtful()
}

// markContributors notes the members that have confident hits in the response.
func (r *run) markContributors(out *granaryv1.SearchResponse) {
	for _, m := range r.active() {
		isOwn := func(h *granaryv1.Hit) bool { return strings.HasPrefix(h.GetDocument(), m.name+"/") }
		m.contributed = m.isConfident() && slices.ContainsFunc(out.GetHits(), isOwn)
	}
}

// logQuery adds the query to the analytics of the contributors. If there are none, all members keep it for the
// tenant's admins. A failure loses only a count.
func (r *run) logQuery(ctx context.Context) {
	if len(r.members) == 1 || r.request.GetTrial() || r.typed == "" {
		return
	}

	stage := nodev1.SearchStage_SEARCH_STAGE_LOG_ANSWERED
	members := slices.DeleteFunc(r.active(), func(m *member) bool { return !m.contributed })
	if len(members) == 0 {
		stage, members = nodev1.SearchStage_SEARCH_STAGE_LOG_UNANSWERED, r.active()
	}
	r.fork(members).askAll(ctx, stage)
}

// chooseLeader moves the first member that can answer the question to the front, where its settings apply to all. Each
// is tried with its own settings, so this costs a search only if they differ.
func (r *run) chooseLeader(ctx context.Context) {
	members := r.active()
	differs := func(m *member) bool { return !proto.Equal(m.leadingSettings(), members[0].leadingSettings()) }
	if !slices.ContainsFunc(members, differs) {
		return
	}

	trial := r.fork(members)
	trial.request.Trial = true
	trial.request.Retrieval.Rerank = new(false)
	trial.askAll(ctx, nodev1.SearchStage_SEARCH_STAGE_UNSPECIFIED)

	at := slices.IndexFunc(trial.members, (*member).isConfident)
	if at < 0 {
		at = slices.IndexFunc(trial.members, func(m *member) bool { return len(m.reply.GetSearch().GetHits()) > 0 })
	}
	if at > 0 {
		others := slices.DeleteFunc(r.members, func(m *member) bool { return m == members[at] })
		r.members = slices.Insert(others, 0, members[at])
	}
}

// leadingSettings returns the settings that the first member decides for all.
func (m *member) leadingSettings() *granaryv1.RetrievalConfig {
	own := m.config().GetRetrieval()
	return &granaryv1.RetrievalConfig{
		Mode:          own.GetMode().Enum(),
		KeywordWeight: new(own.GetKeywordWeight()),
		TopN:          new(own.GetTopN()),
		Research:      new(own.GetResearch()),
		ExpandContext: new(own.GetExpandContext()),
		SecondSearch:  new(own.GetSecondSearch()),
	}
}

// fork returns a run over copies of some members, whose replies and failures do not affect this one.
func (r *run) fork(members []*member) *run {
	side := &run{Coordinator: r.Coordinator, ask: r.ask, request: proto.CloneOf(r.request)}
	for _, m := range members {
		side.members = append(
			side.members,
			&member{name: m.name, minRevision: m.minRevision, part: &nodev1.SearchPart{}},
		)
	}
	return side
}
