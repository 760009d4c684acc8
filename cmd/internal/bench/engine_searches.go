package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The setting of the goals for searches a second.
const (
	rateChunks        = 539
	engineConnections = 16
)

const (
	byWords   = granaryv1.SearchMode_SEARCH_MODE_KEYWORD
	byVectors = granaryv1.SearchMode_SEARCH_MODE_VECTOR
	byBoth    = granaryv1.SearchMode_SEARCH_MODE_HYBRID
)

var modeNames = map[granaryv1.SearchMode]string{byWords: "by words", byBoth: "hybrid"}

// loaded is how a server did under a load.
type loaded struct {
	rate          float64
	cpu, p50, p99 time.Duration // of a call; cpu is the server's alone
}

func (l loaded) String() string { return fmt.Sprintf("%.0f/s, %s CPU", l.rate, ms(l.cpu)) }

// underLoad makes n calls, some at a time.
func underLoad(connections, n int, cpu func() (time.Duration, error), call func() error) (loaded, error) {
	before, err := cpu()
	if err != nil {
		return loaded{}, err
	}
	took, began := make([]time.Duration, n), time.Now()
	err = inParallel(connections, n, func(i int) error {
		start := time.Now()
		err := call()
		took[i] = time.Since(start)
		return err
	})
	if err != nil {
		return loaded{}, err
	}
	rate := float64(n) / time.Since(began).Seconds()
	after, err := cpu()
	return loaded{rate, (after - before) / time.Duration(n), quantile(took, 0.5), quantile(took, 0.99)}, err
}

// request asks a new question, for ten hits.
func (r engineRun) request(mode granaryv1.SearchMode) *granaryv1.SearchRequest {
	n := int(r.asked.Add(1))
	query := r.corpus.question(n, r.chunks)
	if r.plain {
		query = r.corpus.plainQuestion(n)
	}
	return &granaryv1.SearchRequest{KnowledgeBase: "kb", Query: query,
		Retrieval: &granaryv1.RetrievalConfig{Mode: &mode, TopN: new(int32(10))}}
}

// together asks through all connections. Answers are not decoded: clients share the cores with the server.
func (r engineRun) together(ctx context.Context, mode granaryv1.SearchMode, as wireFormat, n int) (loaded, error) {
	return r.server.light(ctx, as, "SearchService/Search", n, func() proto.Message { return r.request(mode) })
}

// byGoClient is together, with the client of Go's library.
func (r engineRun) byGoClient(ctx context.Context, mode granaryv1.SearchMode, n int) (loaded, error) {
	return underLoad(engineConnections, n, r.server.cpu, func() error {
		return r.server.post(ctx, asProtobuf, "SearchService/Search", r.request(mode), io.Discard)
	})
}

func (r engineRun) searches(ctx context.Context, mode granaryv1.SearchMode) error {
	// The texts that a search shows stay in memory, so a server that has just started is slower.
	var first, many loaded
	for round := range 5 {
		var err error
		if many, err = r.together(ctx, mode, asProtobuf, r.questions); err != nil {
			return err
		}
		if round == 0 {
			first = many
		}
	}
	one, err := underLoad(1, r.questions/4, r.server.cpu, func() error {
		_, err := r.server.search(ctx, r.request(mode))
		return err
	})
	if err != nil {
		return err
	}
	goal, ratio := "goal p50 10 ms", times(one.p50, 10*time.Millisecond)
	switch {
	case r.chunks <= 10_000:
		goal, ratio = "goal 1 ms CPU", times(many.cpu, time.Millisecond)
	case r.chunks <= 100_000:
		goal, ratio = "goal 2 ms CPU", times(many.cpu, 2*time.Millisecond)
	}
	r.row("new questions "+modeNames[mode], fmt.Sprintf("%d connections: the first %d %s, the fifth %s; one: p50 %s, p99 %s, %s CPU",
		engineConnections, r.questions, first, many, ms(one.p50), ms(one.p99), ms(one.cpu)), goal, ratio)
	return r.steps(ctx, mode)
}

// steps prints the medians of what explain says.
func (r engineRun) steps(ctx context.Context, mode granaryv1.SearchMode) error {
	var last *granaryv1.Explain
	took := make(map[string][]time.Duration)
	for range 31 {
		req := r.request(mode)
		req.Explain = true
		res, err := r.server.search(ctx, req)
		if err != nil {
			return err
		}
		last = res.GetExplain()
		for i, s := range last.GetSteps() {
			if i > 0 && s.GetName() == last.GetSteps()[i-1].GetName() {
				s.Name += " by the second model"
			}
			took[s.GetName()] = append(took[s.GetName()], s.GetTook().AsDuration())
		}
	}
	var parts []string
	for _, s := range last.GetSteps() {
		parts = append(parts, fmt.Sprintf("%s %d", s.GetName(), quantile(took[s.GetName()], 0.5).Microseconds()))
	}
	r.row(fmt.Sprintf("steps %s (way: %s)", modeNames[mode], last.GetWay()), strings.Join(parts, ", ")+" µs", "–", "–")
	return nil
}

// measureRates asks a small knowledge base, beside the cheapest call that there is of it.
func (r engineRun) measureRates(ctx context.Context) error {
	s, kept := r.server, r.kept()
	defer s.stop()
	if err := s.start(ctx); err != nil {
		return err
	}
	if !kept {
		if _, err := s.fill(ctx, r.corpus, r.chunks); err != nil {
			return err
		}
	}
	if _, err := r.atRest(ctx); err != nil {
		return err
	}
	bare, err := s.light(ctx, asProtobuf, "KnowledgeBaseService/GetKnowledgeBase", 4*r.questions, func() proto.Message {
		return &granaryv1.GetKnowledgeBaseRequest{Name: "kb"}
	})
	if err != nil {
		return err
	}
	for _, c := range []struct {
		mode  granaryv1.SearchMode
		n     int
		goal  float64
		words string
	}{{byWords, 4 * r.questions, 3000, ""}, {byBoth, r.questions, 500, ""}, {byBoth, r.questions, 500, ", of real words"}} {
		if c.words != "" && r.model == "given" {
			break // the service takes any words alike
		}
		r.plain = c.words != ""
		if _, err := r.together(ctx, c.mode, asProtobuf, c.n/4); err != nil { // loads models and texts
			return err
		}
		binary, err := r.together(ctx, c.mode, asProtobuf, c.n)
		if err != nil {
			return err
		}
		text, err := r.together(ctx, c.mode, asJSON, c.n)
		if err != nil {
			return err
		}
		heavy, err := r.byGoClient(ctx, c.mode, c.n)
		if err != nil {
			return err
		}
		r.row(fmt.Sprintf("%d connections, new questions %s%s", engineConnections, modeNames[c.mode], c.words),
			fmt.Sprintf("protobuf %s; JSON with gzip %s; protobuf from Go's client %s", binary, text, heavy),
			"GetKnowledgeBase "+bare.String(), fmt.Sprintf("%s and %s the goal of %.0f/s", times(binary.rate, c.goal), times(text.rate, c.goal), c.goal))
	}
	return r.steps(ctx, byBoth)
}
