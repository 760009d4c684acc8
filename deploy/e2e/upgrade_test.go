//go:build unix

package e2e

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

var (
	upgradeFrom   = flag.String("upgrade.from", "", "the program of the release before, which make test-upgrade builds")
	upgradeFormat = flag.Int("upgrade.format", kb.FormatEighth, "the newest format that it knows")
)

// H3: a rolling upgrade to the next release and a rollback, under load through all nodes. No request fails,
// no acknowledged write is lost, and no response is wrong.
func TestClusterIsUpgradedAndGoesBack_H3(t *testing.T) {
	if *upgradeFrom == "" {
		t.Skip("make test-upgrade builds the release before, and runs this")
	}
	c := newCluster(t, clusterOptions{nodes: 3, seed: seedOf(t), from: *upgradeFrom})
	workers := c.addWorkerNodes(t, 1) // of the new release, throughout
	stalls := watchStalls(t)
	front := newBalancer(c)
	defer front.end()
	tr := startTraffic(t, c, 2, 100*time.Millisecond, func(w *worker) { w.front, w.longTexts = front, true })
	tr.follow()
	w := &modelProbes{worker: tr.workers[0]}
	w.add(t, "old")
	for _, way := range []struct{ name, program string }{{"there", binary}, {"back", *upgradeFrom}, {"there-again", binary}} {
		for _, m := range c.members {
			if _, err := m.stop(); err != nil {
				t.Fatal(err)
			}
			m.program = way.program
			if err := c.heal(t.Context()); err != nil {
				t.Fatal(err)
			}
			tr.awaitShare(m)
			w.add(t, way.name+"-"+m.name)
			w.ask(t)
		}
	}
	workers.awaitSteps(t)
	stalled := stalls()
	tr.finish()
	var failures []string
	for _, o := range tr.history.ops {
		if o.fate == outcomeUnknown {
			failures = append(failures, fmt.Sprintf("%s %s failed after %d tries: %s",
				o.action, o.id, o.tries, o.reason))
		}
	}
	t.Logf("%d requests, %d failed", len(tr.history.ops), len(failures))
	failUnlessStalled(t, stalled, failures)
	c.finishUpgrade(t, w)
}

// finishUpgrade finalizes the upgrade: new features work, and the previous release refuses to start. If
// both write the same format, nothing changes.
func (c *cluster) finishUpgrade(t *testing.T, w *modelProbes) {
	rename := func() attemptResult {
		ctx, cancel := context.WithTimeout(t.Context(), settleTime)
		defer cancel()
		return w.worker.until(ctx, "DocumentService/UpdateDocument", fmt.Sprint("rename-", time.Now().UnixNano()),
			&granaryv1.UpdateDocumentRequest{
				Document:   &granaryv1.Document{Name: "knowledgeBases/w-old/documents/d0", DisplayName: "new"},
				UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"display_name"}},
			}, &granaryv1.UpdateDocumentResponse{})
	}
	switch try := rename(); { // new in format 2
	case *upgradeFormat < kb.FormatSecond && try.answer.reason != "UPGRADE_UNFINISHED":
		t.Errorf("what the release before does not know: %v %s", try.err, try.answer)
	case *upgradeFormat >= kb.FormatSecond && try.verdict() != verdictOK:
		t.Errorf("what the release before knows: %v %s", try.err, try.answer)
	}
	m := c.members[0]
	out, err := exec.Command(
		binary,
		"cluster",
		"upgrade",
		"--finish",
		"--server",
		"http://"+m.api,
		"--token-file",
		filepath.Join(m.data, "dev-operator-token"),
	).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "finished") {
		t.Fatalf("granary cluster upgrade --finish: %v: %s", err, out)
	}
	for end := time.Now().Add(settleTime); ; sleep(t.Context(), 100*time.Millisecond) { // until all nodes know
		if try := rename(); try.verdict() == verdictOK {
			break
		} else if time.Now().After(end) {
			t.Fatalf("after the upgrade: %v %s", try.err, try.answer)
		}
	}
	w.ask(t)
	if _, err := m.stop(); err != nil {
		t.Fatal(err)
	}
	if *upgradeFormat == kb.FormatNewest {
		m.program = *upgradeFrom
		if err := c.heal(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.ask(t)
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), settleTime)
	defer cancel()
	if out, err := exec.CommandContext(
		ctx,
		*upgradeFrom,
		m.args...).CombinedOutput(); err == nil ||
		!strings.Contains(string(out), "newer version of granary") {
		t.Errorf("the release before starts: %v: %s", err, out)
	}
}

// modelProbes are knowledge bases for semantic searches. Mixed models, among the documents or between them
// and the query, would cause wrong results.
type modelProbes struct {
	worker *worker
	names  []string
}

var topics = []struct{ text, question string }{
	{"The cat sleeps on the warm stove.", "a pet that takes a nap"},
	{"The invoice has to be paid within thirty days.", "when is the bill due?"},
	{"Bread is baked at two hundred degrees for an hour.", "how hot does the oven have to be?"},
}

// add creates a probe knowledge base through any node.
func (w *modelProbes) add(t *testing.T, name string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), settleTime)
	defer cancel()
	if try := w.worker.until(
		ctx,
		"KnowledgeBaseService/CreateKnowledgeBase",
		"w-"+name,
		&granaryv1.CreateKnowledgeBaseRequest{
			KnowledgeBaseId: "w-" + name,
		},
		&granaryv1.CreateKnowledgeBaseResponse{},
	); try.verdict() != verdictOK {
		t.Fatalf("create %s: %v %s", name, try.err, try.answer)
	}
	for i, topic := range topics {
		req := &granaryv1.CreateDocumentRequest{
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "w-" + name, DocumentId: fmt.Sprint("d", i)},
			Source: &granaryv1.CreateDocumentRequest_Text{Text: topic.text},
		}
		if try := w.worker.until(
			ctx,
			"DocumentService/CreateDocument",
			fmt.Sprintf("w-%s-%d", name, i),
			req,
			&granaryv1.CreateDocumentResponse{},
		); try.verdict() != verdictOK {
			t.Fatalf("add to %s: %v %s", name, try.err, try.answer)
		}
	}
	for {
		res := &granaryv1.GetKnowledgeBaseResponse{}
		w.worker.until(
			ctx,
			"KnowledgeBaseService/GetKnowledgeBase",
			"w-"+name+"-read",
			&granaryv1.GetKnowledgeBaseRequest{Name: "w-" + name},
			res,
		)
		if res.GetKnowledgeBase().GetDocumentCounts()["READY"] == int64(len(topics)) {
			break
		}
		if ctx.Err() != nil {
			t.Fatalf("%s is not ready: %v", name, res)
		}
		sleep(ctx, 50*time.Millisecond)
	}
	w.names = append(w.names, name)
}

// ask searches all probes through all nodes.
func (w *modelProbes) ask(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), settleTime)
	defer cancel()
	for _, name := range w.names {
		for range w.worker.client.http {
			for i, topic := range topics {
				res := &granaryv1.SearchResponse{}
				try := w.worker.until(ctx, "SearchService/Search", "w-ask-"+name, &granaryv1.SearchRequest{
					KnowledgeBase: "w-" + name,
					Query:         topic.question,
					Retrieval:     &granaryv1.RetrievalConfig{Mode: granaryv1.SearchMode_SEARCH_MODE_VECTOR.Enum()},
				}, res)
				if try.verdict() != verdictOK {
					t.Errorf("ask %s: %v %s", name, try.err, try.answer)
				} else if h := res.GetHits(); len(h) == 0 || !strings.HasSuffix(h[0].GetDocument(), fmt.Sprint("/d", i)) || res.GetMessage() != "" {
					t.Errorf("%s answers %q with %v %s", name, topic.question, h, res.GetMessage())
				}
			}
		}
	}
}
