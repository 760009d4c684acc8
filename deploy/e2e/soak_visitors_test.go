//go:build unix

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	granary "granary.dev/granary/client"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// availabilityGoal is the percentage of requests that must succeed, with the client library's retries (E5).
	availabilityGoal = 99.9

	libraryKB        = "library"
	libraryDocuments = 30
)

// visitors measure availability. Their requests start on a schedule, whether or not earlier ones have ended. Clients
// that wait for each response would send almost nothing during an outage, and so hide it.
type visitors struct {
	soak    *soak
	clients []soakClient // of each tenant

	mu     sync.Mutex
	visits []visit
}

// visit is one request with its retries.
type visit struct {
	method      string
	began       time.Time
	failed      time.Time // when the first attempt did
	took        time.Duration
	first, last error // of its attempts
}

// newVisitors gives each tenant a knowledge base, whose documents are replaced but never deleted.
func (s *soak) newVisitors() *visitors {
	v, ctx := &visitors{soak: s}, s.t.Context()
	for i, tn := range s.chaos.tenants {
		c := s.connect(tn.token)
		v.clients = append(v.clients, c)
		_, err := granary.Call(ctx, c.kbs.CreateKnowledgeBase, s.createRequest(libraryKB, i))
		must(s.t, err)

		for n := range libraryDocuments {
			must(s.t, c.addText(ctx, libraryKB, libraryDocument(n)))
		}
		for n := range libraryDocuments {
			must(s.t, awaitTrue(ctx, func() (bool, error) { return c.finds(ctx, libraryKB, libraryDocument(n), nil) }))
		}
	}
	return v
}

func libraryDocument(n int) string { return fmt.Sprint("book-", n) }

func (v *visitors) run(running context.Context) {
	var requests sync.WaitGroup
	repeat(running, time.Duration(float64(time.Second) / *soakRate), func(n int) {
		requests.Go(func() {
			result := v.send(v.soak.t.Context(), n)

			v.mu.Lock()
			defer v.mu.Unlock()
			v.visits = append(v.visits, result)
		})
	})
	requests.Wait()
}

// send makes the nth request. Of ten, one replaces a document, two read one, and seven are hybrid searches.
func (v *visitors) send(ctx context.Context, n int) visit {
	c, id := v.clients[rand.IntN(len(v.clients))], libraryDocument(rand.IntN(libraryDocuments))
	switch n % 10 {
	case 0:
		return timeVisit(ctx, c.docs.CreateDocument, textRequest(libraryKB, id))
	case 3, 6:
		name := "knowledgeBases/" + libraryKB + "/documents/" + id
		return timeVisit(ctx, c.docs.GetDocument, &v1.GetDocumentRequest{Name: name})
	}

	search := func(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error) {
		res, err := c.search.Search(ctx, req)
		if err == nil && len(res.GetHits()) == 0 {
			err = errors.New("a search has no hits")
		}
		return res, err
	}
	query := fmt.Sprintf("barley of %s on day %d", wordOf(id), n) // no cache has it
	return timeVisit(ctx, search, &v1.SearchRequest{KnowledgeBase: libraryKB, Query: query})
}

// timeVisit calls a method with the retries of the client library.
func timeVisit[Req, Res any](ctx context.Context, method func(context.Context, Req) (Res, error), req Req) visit {
	v := visit{method: strings.TrimSuffix(reflect.TypeFor[Req]().Elem().Name(), "Request"), began: time.Now()}
	attempt := func(ctx context.Context, req Req) (Res, error) {
		res, err := method(ctx, req)
		if err != nil && v.first == nil {
			v.first, v.failed = err, time.Now()
		}
		return res, err
	}

	_, v.last = granary.Call(ctx, attempt, req)
	v.took = time.Since(v.began)
	return v
}

// report logs the shares of successful requests, and checks the goal.
func (v *visitors) report() {
	slices.SortFunc(v.visits, func(a, b visit) int { return a.began.Compare(b.began) })

	var out strings.Builder
	share := func(name string, succeeded func(visit) bool) float64 {
		failed := len(slices.DeleteFunc(slices.Clone(v.visits), succeeded))
		percent := 100 - 100*float64(failed)/float64(len(v.visits))
		fmt.Fprintf(&out, "%-36s %7.3f %% (all but %d)\n", name, percent, failed)
		return percent
	}
	withRetries := share("with the client's retries", func(r visit) bool { return r.last == nil })
	share("at the first attempt", func(r visit) bool { return r.first == nil })
	share("at the first attempt, within 1 s", func(r visit) bool { return r.first == nil && r.took <= time.Second })

	var latencies []time.Duration
	for _, r := range v.visits {
		latencies = append(latencies, r.took)
	}
	v.soak.t.Logf("of %d scheduled requests, these succeeded (goal %v %%):\n%s%s\n%s",
		len(v.visits), availabilityGoal, &out, quantiles("latency with retries", latencies), v.describeFailures())

	if withRetries < availabilityGoal {
		v.soak.t.Errorf("only %.3f %% of the requests succeeded", withRetries)
	}
}

// describeFailures classifies the failed first attempts by the last fault before their end, and by their error.
func (v *visitors) describeFailures() string {
	var out strings.Builder
	counts := map[string]int{}
	for _, r := range v.visits {
		if r.last != nil {
			fmt.Fprintf(&out, "%s failed for good: %v\n", clockTime(r.began), r.last)
		}
		if r.first != nil {
			counts[fmt.Sprintf("%s: %s: %v", v.soak.faultBefore(r.failed), r.method, r.first)]++
		}
	}

	for _, class := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(&out, "%3d after %s\n", counts[class], class)
	}
	return out.String()
}
