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

func TestImportingAgainUpdatesAndPrunes_N5(t *testing.T) {
	runInParallel(t)
	u := newUser(t)
	u.run(0, "", "kb", "create", "shop", "--model", "external:m/2")
	load := func(code int, rows string, args ...string) string {
		u.edit("stock.csv", "id,text,tons,embedding\n"+rows)
		r := u.run(code, "", append([]string{"doc", "import", "shop", "stock.csv"}, args...)...)
		return r.out + r.errOut
	}
	const rye, oats, others = "1,rye,7,[1 0]\n", "2,oats,12,[0 1]\n", "3,spelt,1,[1 1]\n4,millet,2,[1 1]\n5,corn,3,[1 1]\n"
	u.wants(load(0, rye, "--dry-run"), "tons (number)", "dry run: 1 record")
	u.wants(load(1, rye+oats+rye+"9,rice,1,[1 2 3]\n"+others, "--wait"), "5 created",
		"line 4: the id 1 was already used on line 2", "line 5: VECTOR_INVALID")
	u.wants(u.run(0, "", "search", "shop", "grain", "--vector", "[0,1]", "--filter", "metadata.tons > 5",
		"--top", "1").out, "oats")
	u.wants(u.run(0, `{"id": "other", "text": "barley", "vector": [1, 1]}`, "doc", "import", "shop", "-").out,
		"1 created")

	u.wants(load(1, "1,wheat,7,[1 0]\n", "--prune"), "nothing was changed", "4 of the 5")
	u.wants(load(1, rye+"2,\"oats\n"+others, "--prune"), "keeping 1 document", "4 unchanged, 0 deleted")
	u.wants(load(0, "1,wheat,7,[1 0]\n"+others, "--prune"), "1 updated, 3 unchanged, 1 deleted")
	u.wants(load(0, "", "--prune", "--force"), "4 deleted")
	u.run(0, "", "doc", "get", "shop", "other")
}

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
