package actors_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// addCustomer adds a document whose name and metadata are a marker. The marker is also the call's idempotency key.
func (c *client) addCustomer(id, marker string) *nodev1.KnowledgeBaseReply {
	c.t.Helper()
	call := c.addCall(id, page(id, 1))
	spec := call.GetAddDocument().GetSpec()
	spec.DisplayName, spec.Metadata = marker, map[string]string{"customer": marker}

	reply, err := c.call(withKey(call, marker))
	if err != nil {
		c.t.Fatal(err)
	}
	synctest.Wait()
	return reply
}

// placesOf returns where the store has a marker, among the journal, snapshot and responses of a knowledge base. It also
// verifies the journal.
func (env *testEnv) placesOf(id, marker string) string {
	env.t.Helper()
	var journal, responses []byte
	var chain storeapi.Chain
	for _, e := range env.events(id) {
		if err := chain.Follow(identity(id), e); err != nil {
			env.t.Fatal(err)
		}
		journal = append(journal, e.Data...)
	}

	rows, err := env.store.SealedRows(env.t.Context(), tenant, storeapi.SealedResponses, nil, nil, 1000)
	if err != nil {
		env.t.Fatal(err)
	}
	for _, row := range rows {
		responses = append(responses, row.Data...)
	}

	snapshot, err := env.store.LoadSnapshot(env.t.Context(), identity(id))
	if err != nil {
		env.t.Fatal(err)
	}

	var places []string
	for i, data := range [][]byte{journal, snapshot.State, responses} {
		if bytes.Contains(data, []byte(marker)) {
			places = append(places, strings.Fields(everyPlace)[i])
		}
	}
	return strings.Join(places, " ")
}

const everyPlace = "journal snapshot responses"

// customersKB has the documents c1 and c2, in the journal and in a snapshot.
func customersKB(env *testEnv) *client {
	c := env.createKB("customers")
	c.addCustomer("c1", "zqfirst")
	c.addCustomer("c2", "zqsecond")
	c.ready("c1")
	c.ready("c2")
	env.restart()
	return c
}

func TestNoReceiptPrecedesItsRedactionWhereverTheNodeCrashes_M4(t *testing.T) {
	t.Parallel()
	for n, done := 1, false; !done && n <= maxDeletionSteps; n += testsize.Of(1, 2) {
		t.Run(fmt.Sprint("operation ", n), func(t *testing.T) {
			withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
				c := customersKB(env)
				c.ready("c1")
				env.faults.crashAt(n, true)
				_ = c.remove("c1") // repeated below
				time.Sleep(time.Minute)
				done = !env.faults.hasCrashed()
				if left := env.placesOf(c.id, "zqfirst"); len(env.receipts()) > 0 && left != "" {
					t.Errorf("there is a receipt, but the name is in: %s", left)
				}

				env.crash()
				if err := c.remove("c1"); err != nil && !apierror.Is(err, apierror.ReasonDocumentNotFound) {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				if left := env.placesOf(c.id, "zqfirst"); len(env.receipts()) != 1 || left != "" {
					t.Errorf("there are %d receipts, and the name is in: %s", len(env.receipts()), left)
				}
				if kept := env.placesOf(c.id, "zqsecond"); kept != everyPlace {
					t.Errorf("the other document is only in: %s", kept)
				}
			})
		})
	}
}

func TestALateRetryNeitherRevivesNorNamesAnErasedDocument_M4_INV5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := customersKB(env)
		if err := c.remove("c1"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)

		reply := c.addCustomer("c1", "zqfirst").String()
		if strings.Contains(reply, "zqfirst") || !strings.Contains(reply, "documents/c1") {
			t.Errorf("the retry gets %s", reply)
		}
		if _, err := c.get("c1"); !apierror.Is(err, apierror.ReasonDocumentNotFound) {
			t.Errorf("after the retry: %v", err)
		}
	})
}

func TestAnErasureInTheRollbackWindowIsRedactedAfterTheUpgrade_M4_H3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{format: kb.FormatSixth}, func(t *testing.T, env *testEnv) {
		c := customersKB(env)
		if err := c.remove("c1"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		c.addCustomer("c1", "zqsuccessor")

		// The previous release could not verify a redacted event. Watchers lose the name nevertheless.
		if left := env.placesOf(c.id, "zqfirst"); left != everyPlace || len(env.receipts()) != 1 {
			t.Fatalf("there are %d receipts, and the name is only in: %s", len(env.receipts()), left)
		}
		events, err := c.read(0, 0)
		if text := events.String(); strings.Contains(text, "zqfirst") || !strings.Contains(text, "zqsuccessor") {
			t.Errorf("a watcher reads %s, %v", text, err)
		}

		env.opts.format = kb.FormatNewest
		env.crash() // keeps the old snapshot
		env.faults.failOnce("Rewrite", nil, storeapi.ErrUnavailable, false)
		env.grains.BackfillRedactions(t.Context())
		for marker, want := range map[string]string{"zqfirst": "", "zqsecond": everyPlace, "zqsuccessor": everyPlace} {
			if got := env.placesOf(c.id, marker); got != want {
				t.Errorf("%s is in %q, want %q", marker, got, want)
			}
		}

		saves := env.faults.count("SaveSnapshot")
		env.grains.BackfillRedactions(t.Context())
		if env.faults.count("SaveSnapshot") != saves {
			t.Error("the backfill ran twice")
		}
	})
}
