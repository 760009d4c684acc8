package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// accessRules is the number of rules, each of which allows one group, and the number of groups of each user.
const accessRules = 1000

// permissionsBench compares restricted with unrestricted searches through the API (P13).
type permissionsBench struct {
	engineRun
	rounds int
	shares []int // for each user, the number of rules that the user passes
}

func permissionsMode(fs *flag.FlagSet) measurement {
	b := &permissionsBench{
		engineRun: engineRun{corpus: newCorpus(1, 8, false), asked: new(atomic.Int64)},
		shares:    []int{1, 10, 200, 900},
	}
	intVar(fs, &b.questions, "questions", 250, 1, "in each round")
	intVar(fs, &b.rounds, "rounds", 4, 1, "after one that warms up")
	intVar(fs, &b.chunks, "documents", 100_000, 10*accessRules, "of one chunk each")
	return func(ctx context.Context, e *env) error {
		b.env, b.server = e, e.newServer(fmt.Sprint("permissions-", b.chunks), e.embedding)
		err := b.prepare(ctx)
		for i := 0; i < len(b.shares) && err == nil; i++ {
			err = b.measureUser(ctx, b.shares[i])
		}
		return err
	}
}

// ruleOf spreads neighboring documents, which have the same topic, over distant rules.
func ruleOf(document int) int { return document * 377 % accessRules }

// prepare starts the server, and adds the documents and the group directory unless they are there.
func (b *permissionsBench) prepare(ctx context.Context) error {
	s, kept := b.server, b.server.hasData()
	if err := s.start(ctx); err != nil || kept {
		return err
	}
	s.access = func(document int) *granaryv1.AccessRule {
		return &granaryv1.AccessRule{
			Deny: []string{"user:u42"},
			Allow: []*granaryv1.AllowList{
				{Principals: []string{fmt.Sprint("group:g", ruleOf(document)), "group:admins"}},
			},
		}
	}
	if _, err := s.fill(ctx, b.corpus, b.chunks); err != nil {
		return err
	}
	members := make([][]string, 2*accessRules) // no rule names a group of the second half
	for _, share := range b.shares {
		for i := range accessRules {
			if i >= share {
				i += accessRules
			}
			members[i] = append(members[i], fmt.Sprint("user:sees-", share))
		}
	}
	return inParallel(connections, len(members), func(i int) error {
		return s.call(
			ctx,
			"GroupService/SetGroup",
			&granaryv1.SetGroupRequest{Group: fmt.Sprint("g", i), Members: members[i]},
			nil,
		)
	})
}

func (b *permissionsBench) measureUser(ctx context.Context, share int) error {
	user, err := b.server.user(fmt.Sprint("sees-", share))
	if err != nil {
		return err
	}
	if err := errors.Join(user.find(ctx, b.request(hybridMode).GetQuery()), b.server.awaitIdle(ctx)); err != nil {
		return err
	}
	for _, mode := range []granaryv1.SearchMode{hybridMode, vectorMode, keywordMode} {
		restricted, open, err := b.compareCost(ctx, user, mode)
		if err != nil {
			return err
		}
		recall, err := b.recall(ctx, user, share, mode)
		if err != nil {
			return err
		}
		row(fmt.Sprintf("P13: %s search, %g %% visible", modeNames[mode], 100*float64(share)/accessRules),
			fmt.Sprintf("%s CPU, recall@10 %.3f",
				ms(restricted), recall), "unrestricted: "+ms(open)+" CPU", times(restricted, open)+" (goal 1.3)",
			fmt.Sprintf("%d documents, a user in %d groups, %d queries each; %s",
				b.chunks, accessRules, b.rounds*b.questions, machine()))
	}
	return nil
}

// compareCost returns the server's mean CPU time for a search of the user and of an admin, who take turns.
func (b *permissionsBench) compareCost(
	ctx context.Context,
	user api,
	mode granaryv1.SearchMode,
) (restricted, open time.Duration, err error) {
	var sums [2]time.Duration
	for round := range b.rounds + 1 {
		for i, caller := range []api{user, b.server.api} {
			load, err := b.searchConcurrently(ctx, caller, mode)
			if err != nil {
				return 0, 0, err
			}
			if round > 0 {
				sums[i] += load.cpu / time.Duration(b.rounds)
			}
		}
	}
	return sums[0], sums[1], nil
}

// recall compares semantic search with an exact scan of the visible documents. The other modes are
// compared with a search that has ten times as many candidates.
func (b *permissionsBench) recall(
	ctx context.Context,
	user api,
	share int,
	mode granaryv1.SearchMode,
) (float64, error) {
	find := func(question string, candidates *int32) ([]string, error) {
		var out granaryv1.SearchResponse
		err := user.call(ctx, "SearchService/Search", &granaryv1.SearchRequest{
			KnowledgeBase: "kb",
			Query:         question,
			Retrieval: &granaryv1.RetrievalConfig{
				Mode:          &mode,
				TopN:          new(int32(10)),
				Diversity:     new(0.0),
				Candidates:    candidates,
				TypoTolerance: new(mode != vectorMode),
			},
		}, &out) // the exact scan does not correct typos
		return textsOf(&out, err)
	}
	if mode == vectorMode {
		exact := newGroundTruth(
			b.synthetic,
			b.corpus,
			b.chunks,
			func(document int) bool { return ruleOf(document) < share },
		)
		return exact.recall(func(question string) ([]string, error) { return find(question, nil) })
	}
	found, wanted := 0, 0
	for range 100 {
		question := b.request(mode).GetQuery()
		got, err := find(question, nil)
		if err != nil {
			return 0, err
		}
		want, err := find(question, new(int32(1000)))
		if err != nil {
			return 0, err
		}
		wanted += len(want)
		found += len(slices.DeleteFunc(want, func(text string) bool { return !slices.Contains(got, text) }))
	}
	return float64(found) / float64(max(wanted, 1)), nil
}
