package node_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
	"granary.dev/granary/internal/tracing/tracingtest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const stepsServed = "granary_processing_steps_served_total"

// addWorker starts a worker, and returns when the first node sends it steps.
func addWorker(t *testing.T, c *nodetest.Cluster, edit ...func(*node.Config)) *nodetest.Member {
	t.Helper()
	worker := c.Add(append(edit, func(cfg *node.Config) { cfg.Cluster.Roles = []string{"worker"} })...)

	host, kb, round := c.Nodes[0], "probe-"+worker.Name, 0
	host.CreateKB(t, kb)
	nodetest.Await(t, "the worker gets a step", func() bool {
		round++
		host.Settle(t, uploadBytes(t, host, kb, fmt.Sprint("probe", round), harvestReport(t, round)))
		return worker.Metrics(t).Sum(stepsServed) > 0
	})
	return worker
}

func uploadBytes(t *testing.T, to *nodetest.Member, kb, id string, data []byte) string {
	t.Helper()
	res, err := to.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: kb, DocumentId: id, DisplayName: id},
		Source: &granaryv1.CreateDocumentRequest_Data{Data: data},
	})
	if err != nil {
		t.Fatal(err)
	}
	return res.GetDocument().GetName()
}

// harvestReport is a file whose parsing and embedding are both worth sending to another node.
func harvestReport(t *testing.T, year int) []byte {
	t.Helper()
	var body strings.Builder
	for i := range 25 {
		body.WriteString(parsetest.Para("Heading1", fmt.Sprint("Field ", i)))
		body.WriteString(parsetest.Para("", strings.Repeat(fmt.Sprintf("Silo %d took barley of %d. ", i, year), 9+i)))
	}
	return parsetest.MakeDOCX(t, body.String())
}

// ingestAndDescribe fills a knowledge base, and returns its documents' outcomes and chunks, and the hits of a search.
func ingestAndDescribe(t *testing.T, host *nodetest.Member, kb string, files [][]byte) (out []string) {
	t.Helper()
	host.CreateKB(t, kb)
	for i, data := range files {
		d := host.Settle(t, uploadBytes(t, host, kb, fmt.Sprint("d", i), data))
		chunks, _ := host.Documents.ListChunks(t.Context(), &granaryv1.ListChunksRequest{Parent: d.GetName()})
		outcome := fmt.Sprint(d.GetState(), d.GetAttempts(), d.GetError().GetReason(), d.GetWarnings())
		out = append(out, outcome, fmt.Sprint(chunks.GetChunks()))
	}

	found, err := host.Search.Search(t.Context(), &granaryv1.SearchRequest{
		KnowledgeBase: kb,
		Query:         "the barley in silo 7",
		Retrieval:     &granaryv1.RetrievalConfig{Mode: granaryv1.SearchMode_SEARCH_MODE_VECTOR.Enum()},
	})
	if err != nil || len(found.GetHits()) == 0 {
		t.Fatalf("no hits: %v", err)
	}
	for _, hit := range found.GetHits() {
		out = append(out, fmt.Sprint(hit.GetScore(), hit.GetText()))
	}

	for i := range out {
		out[i] = strings.ReplaceAll(out[i], "knowledgeBases/"+kb, "")
	}
	return out
}

func withOCRService(t *testing.T, handle http.HandlerFunc) func(*node.Config) {
	t.Helper()
	service := httptest.NewServer(handle)
	t.Cleanup(service.Close)
	return func(cfg *node.Config) { cfg.OCR = node.OCRConfig{Provider: "service", URL: service.URL} }
}

func TestAWorkerGivesTheResultsOfASingleNode_A10(t *testing.T) {
	spans := tracingtest.Start(t)
	ocr := withOCRService(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"text": "A scanned delivery note."}`)
	})
	c := nodetest.StartCluster(t, pg.Database(t), 1, ocr, withTracing(spans), nodetest.SharePDFModule)
	host := c.Nodes[0]

	scan := []byte(parsetest.MakePNG(t, 1200, 1200))
	files := [][]byte{harvestReport(t, 2024), parsetest.SamplePDF(), parsetest.EncryptedPDF(), scan}
	want, view := ingestAndDescribe(t, host, "alone", files), host.View().Version

	worker := addWorker(t, c, func(cfg *node.Config) { cfg.OCR = node.OCRConfig{Provider: "none"} })
	before := worker.Metrics(t).Sum(stepsServed)
	if got := ingestAndDescribe(t, host, "helped", files); !slices.Equal(got, want) {
		t.Errorf("with a worker: %q\nwithout: %q", got, want)
	}
	if steps := worker.Metrics(t).Sum(stepsServed) - before; steps < 3 || !host.Logged("cannot help", "OCR service") {
		t.Errorf("the worker has run %v steps, or was not offered the scan", steps)
	}

	before = worker.Metrics(t).Sum(stepsServed)
	rebuild := &granaryv1.RebuildKnowledgeBaseRequest{Name: "alone", Rechunk: true}
	if _, err := host.KBs.RebuildKnowledgeBase(t.Context(), rebuild); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "the worker helps to reindex", func() bool { return worker.Metrics(t).Sum(stepsServed) > before })

	plan, err := host.Operator.Cluster.GetScalingPlan(t.Context(), &granaryv1.GetScalingPlanRequest{})
	if d := plan.GetDecisions(); len(d) != 4 || d[3].GetInstances() != 1 || host.View().Version != view {
		t.Errorf("the worker has changed the view, or is not in the plan: %v, %v", plan, err)
	}

	_, err = host.Operator.Cluster.DrainNode(t.Context(), &granaryv1.DrainNodeRequest{Name: worker.Name})
	if !strings.Contains(fmt.Sprint(err), "needs no drain") {
		t.Errorf("draining a worker: %v", err)
	}

	worker.Store.Cut()
	if got := ingestAndDescribe(t, host, "cut-off", files); !slices.Equal(got, want) {
		t.Errorf("with a worker that has no database: %q\nwithout: %q", got, want)
	}

	worker.Store.Mend()
	worker.Stop()
	host.Stop()
	remote := spans.Await(t, "a parse on the worker", func(s tracingtest.Span) bool {
		return s.Name == "parse" && s.Node == worker.Name
	})
	spans.Await(t, "its run on the owner", func(s tracingtest.Span) bool {
		return s.Name == "kb_creation_flow" && s.Node == host.Name && s.Trace == remote.Trace
	})
}

func TestErasureAndPartitionsEndAWorkersStep_A10(t *testing.T) {
	var isStalled atomic.Bool
	began, cancelled := make(chan bool, 2), make(chan bool, 2)
	ocr := withOCRService(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if isStalled.Swap(false) {
			began <- true
			<-r.Context().Done()
			cancelled <- true
		}
		_, _ = io.WriteString(w, `{"text": "A scanned delivery note."}`)
	})
	c := nodetest.StartCluster(t, pg.Database(t), 1, ocr)
	host, worker := c.Nodes[0], addWorker(t, c)
	host.CreateKB(t, "scans")

	// The padding makes the worker use a temporary file.
	countFiles := func() int {
		files, _ := os.ReadDir(filepath.Join(worker.Data, "parse"))
		return len(files)
	}
	beginScan := func(id string) string {
		isStalled.Store(true)
		name := uploadBytes(t, host, "scans", id, []byte(parsetest.MakePNG(t, 600, 600)+strings.Repeat(id, 1<<18)))
		if <-began; countFiles() != 1 {
			t.Errorf("the worker is not parsing %s", id)
		}
		return name
	}
	awaitEnd := func() {
		<-cancelled
		nodetest.Await(t, "the worker keeps no file", func() bool { return countFiles() == 0 })
	}

	erased := &granaryv1.DeleteDocumentRequest{Name: beginScan("erased")}
	listed, err := host.Operator.Cluster.ListNodes(t.Context(), &granaryv1.ListNodesRequest{})
	if err != nil || listed.GetNodes()[1].GetLoad() < 1/float64(runtime.GOMAXPROCS(0)) {
		t.Errorf("the worker's load lacks its parser: %v, %v", listed, err)
	}
	if _, err := host.Documents.DeleteDocument(t.Context(), erased); err != nil {
		t.Fatal(err)
	}
	awaitEnd()

	name := beginScan("cut-off")
	worker.Actors.Cut()
	awaitEnd()
	if d := host.Settle(t, name); d.GetChunkCount() == 0 || d.GetAttempts() != 1 {
		t.Errorf("after losing its worker, the document is %v", d)
	}
}

func TestAWorkerWithTheNameOfAHostIsReportedAndDoesNotHideIt_A10(t *testing.T) {
	c := nodetest.StartCluster(t, pg.Database(t), 1)
	host := c.Nodes[0]
	c.Add(func(cfg *node.Config) { cfg.Node, cfg.Cluster.Roles = host.Name, []string{"worker"} })

	var listed *granaryv1.ListNodesResponse
	nodetest.Await(t, "the name is reported", func() bool {
		listed, _ = host.Operator.Cluster.ListNodes(t.Context(), &granaryv1.ListNodesRequest{})
		return strings.Contains(fmt.Sprint(listed), "shares its name")
	})
	if n := listed.GetNodes()[0]; !slices.Contains(n.GetRoles(), "host") || n.GetApiAddress() == "" {
		t.Errorf("the host is listed as %v", n)
	}
}
