package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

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

func permissions(ctx context.Context, args []string) (err error) {
	e := &engineBench{given: newGivenVectors(), corpus: newCorpus(1, 8, false), engineFlags: engineFlags{model: "permissions", perDoc: 1, sentences: 8}}
	b := &permissionsBench{shares: []int{1, 10, 200, 900}}
	flags := flag.NewFlagSet("permissions", flag.ContinueOnError)
	flags.StringVar(&e.granary, "granary", "bin/granary", "the program")
	flags.StringVar(&e.data, "data", "", "a folder that is kept: what is in it is not ingested again")
	flags.IntVar(&e.questions, "questions", 250, "in each round")
	flags.IntVar(&b.rounds, "rounds", 4, "after one that warms up")
	documents := flags.Int("documents", 100_000, "of one chunk each; at least 10,000")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *documents < 10*accessRules || e.questions < 1 || b.rounds < 1 {
		return errors.New("-documents is at least 10,000, and -questions and -rounds are at least 1")
	}
	if e.data == "" {
		if e.data, err = os.MkdirTemp("", "granary-permissions-*"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(e.data)) }()
	}
	service := httptest.NewServer(e.given)
	defer service.Close()
	b.engineRun = e.on(fmt.Sprintf("embedding: {provider: openai, url: %q, model: given, dims: %d, batch: 512}", service.URL, dims), *documents)
	defer b.server.stop()
	if err := b.prepare(ctx); err != nil {
		return err
	}
	for _, share := range b.shares {
		if err := b.measureUser(ctx, share); err != nil {
			return err
		}
	}
	return nil
}

// ruleOf spreads neighboring documents, which have the same topic, over distant rules.
func ruleOf(document int) int { return document * 377 % accessRules }

// prepare starts the server, and adds the documents and the group directory unless they are there.
func (b *permissionsBench) prepare(ctx context.Context) error {
	s, kept := b.server, b.kept()
	if err := s.start(ctx); err != nil || kept {
		return err
	}
	s.access = func(document int) *granaryv1.AccessRule {
		return &granaryv1.AccessRule{Deny: []string{"user:u42"},
			Allow: []*granaryv1.AllowList{{Principals: []string{fmt.Sprint("group:g", ruleOf(document)), "group:admins"}}}}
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
	return inParallel(engineConnections, len(members), func(i int) error {
		return s.call(ctx, "GroupService/SetGroup", &granaryv1.SetGroupRequest{Group: fmt.Sprint("g", i), Members: members[i]}, &granaryv1.SetGroupResponse{})
	})
}

func (b *permissionsBench) measureUser(ctx context.Context, share int) (err error) {
	user := *b.server
	if user.token, err = issueToken(filepath.Join(user.dir, "dev-key"), fmt.Sprint("sees-", share), "viewer"); err != nil {
		return err
	}
	if _, err := user.search(ctx, b.request(byBoth)); err != nil {
		return err
	}
	if err := b.server.calm(ctx); err != nil {
		return err
	}
	for _, mode := range []granaryv1.SearchMode{byBoth, byVectors, byWords} {
		restricted, open, err := b.compareCost(ctx, &user, mode)
		if err != nil {
			return err
		}
		recall, err := b.recall(ctx, &user, share, mode)
		if err != nil {
			return err
		}
		row(fmt.Sprintf("P13: %s search, %g %% visible", modeNames[mode], 100*float64(share)/accessRules),
			fmt.Sprintf("%s CPU, recall@10 %.3f", ms(restricted), recall), "unrestricted: "+ms(open)+" CPU", times(restricted, open)+" (goal 1.3)",
			fmt.Sprintf("%d documents, a user in %d groups, %d queries each; %s", b.chunks, accessRules, b.rounds*b.questions, machine()))
	}
	return nil
}

// compareCost returns the server's mean CPU time for a search of the user and of an admin, who take turns.
func (b *permissionsBench) compareCost(ctx context.Context, user *engineServer, mode granaryv1.SearchMode) (restricted, open time.Duration, err error) {
	var sums [2]time.Duration
	for round := range b.rounds + 1 {
		for i, caller := range []*engineServer{user, b.server} {
			load, err := caller.light(ctx, "SearchService/Search", b.questions, func() proto.Message { return b.request(mode) })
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
func (b *permissionsBench) recall(ctx context.Context, user *engineServer, share int, mode granaryv1.SearchMode) (float64, error) {
	find := func(question string, candidates *int32) (texts []string, err error) {
		var out granaryv1.SearchResponse
		err = user.call(ctx, "SearchService/Search", &granaryv1.SearchRequest{KnowledgeBase: "kb", Query: question,
			Retrieval: &granaryv1.RetrievalConfig{Mode: &mode, TopN: new(int32(10)), Diversity: new(0.0), Candidates: candidates,
				TypoTolerance: new(mode != byVectors)}}, &out) // the exact scan has the query as typed
		for _, hit := range out.GetHits() {
			texts = append(texts, hit.GetText())
		}
		return texts, err
	}
	if mode == byVectors {
		exact := newTruth(b.given, b.corpus, b.chunks, func(document int) bool { return ruleOf(document) < share })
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
