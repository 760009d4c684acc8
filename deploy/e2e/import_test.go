package e2e

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Each kill comes at a random time within a stream of calls, while earlier records are being processed.
func TestAKillDuringAnImportLosesAndDuplicatesNothing_N5(t *testing.T) {
	runInParallel(t)
	const perCall, callsPerKill = 25, 4
	u, random := newUser(t, "--tier", "unlimited"), rand.New(rand.NewPCG(1, 2))
	u.run(0, "", "kb", "create", "tickets", "--model", "external:m/2")
	acknowledged := 0
	send := func() error {
		req := &granaryv1.BatchUpsertDocumentsRequest{Parent: "tickets"}
		for i := acknowledged; i < acknowledged+perCall; i++ {
			req.Records = append(req.Records, &granaryv1.Record{
				DocumentId: fmt.Sprint("t", i),
				Text:       fmt.Sprint("ticket t", i),
				Vector:     []float32{1, float32(i)},
				Metadata:   map[string]string{"call": fmt.Sprint(i / perCall)},
			})
		}
		_, err := u.server.clients().docs.BatchUpsertDocuments(t.Context(), req)
		if err == nil {
			acknowledged += perCall
		}
		return err
	}
	mustSend := func() {
		if err := send(); err != nil {
			t.Fatal(err)
		}
	}
	for range testsize.Of(40, 3) {
		mustSend() // repeats the call that was cut off
		began, ended := time.Now(), make(chan struct{})
		mustSend()
		go func() {
			defer close(ended)
			for n := 0; n < callsPerKill && send() == nil; n++ {
			}
		}()
		time.Sleep(time.Duration(random.Float64() * callsPerKill * float64(time.Since(began))))
		u.server.kill()
		<-ended
		*u.server = *start(t, u.server.data, u.server.addr, "--tier", "unlimited")
		if n := len(
			u.server.clients().awaitAll(t, "tickets", 2*time.Minute),
		); n != acknowledged &&
			n != acknowledged+perCall {
			t.Fatalf("%d documents after %d acknowledged records", n, acknowledged)
		}
	}
	mustSend()
	c := u.server.clients()
	c.awaitAll(t, "tickets", 2*time.Minute)
	for call := range acknowledged / perCall {
		res, err := c.search.Search(t.Context(), &granaryv1.SearchRequest{
			KnowledgeBase: "tickets",
			Query:         "ticket",
			Filter:        fmt.Sprintf(`metadata.call = "%d"`, call),
			Vector:        []float32{1, 1},
			Retrieval: &granaryv1.RetrievalConfig{
				TopN: new(int32(100)),
				Mode: granaryv1.SearchMode_SEARCH_MODE_VECTOR.Enum(),
			},
		})
		found := make(map[string]bool)
		for _, h := range res.GetHits() {
			if h.GetVersion() == 1 &&
				strings.HasSuffix(h.GetDocument(), "/"+strings.TrimPrefix(h.GetText(), "ticket ")) {
				found[h.GetDocument()] = true
			}
		}
		if len(found) != perCall || len(res.GetHits()) != perCall {
			t.Fatalf("call %d: %d hits, %d of them distinct and in their first version (%v)",
				call, len(res.GetHits()), len(found), err)
		}
	}
}
