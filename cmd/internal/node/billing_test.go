package node_test

import (
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/apptest"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// consumed returns the figures of a tenant's bill that neither the time nor the test's own calls change.
func consumed(t *testing.T, s *nodetest.Server, tenant string) *granaryv1.UsageFigures {
	t.Helper()
	r := report(t, s, tenant)
	return &granaryv1.UsageFigures{
		Answers:            r.GetAnswers(),
		LlmInputTokens:     r.GetLlmInputTokens(),
		DocumentsProcessed: r.GetDocumentsProcessed(),
		EmbeddedChunks:     r.GetEmbeddedChunks(),
		StorageBytes:       r.GetStorageBytes(),
	}
}

func wantConsumed(t *testing.T, s *nodetest.Server, tenant, when string, want *granaryv1.UsageFigures) {
	t.Helper()
	if got := consumed(t, s, tenant); !proto.Equal(got, want) {
		t.Errorf("%s, the bill of %q is {%v}, want {%v}", when, tenant, got, want)
	}
}

func quotaStorage(t *testing.T, c *nodetest.Clients) int64 {
	t.Helper()
	for _, q := range ok(c.Tenants.GetUsage(t.Context(), &granaryv1.GetUsageRequest{}))(t).GetUsage().GetQuotas() {
		if q.GetMetric() == "storage_bytes" {
			return q.GetUsed()
		}
	}
	t.Fatal("there is no storage quota")
	return 0
}

func onboardTenant(t *testing.T, s *nodetest.Server, id string, limits *granaryv1.TenantLimits) *nodetest.Clients {
	t.Helper()
	var secret string
	nodetest.Await(t, "the name is free", func() bool {
		req := &granaryv1.CreateTenantRequest{TenantId: id, CreateAdminKey: true, LimitOverrides: limits}
		created, _ := s.Operator.Admin.CreateTenant(t.Context(), req)
		secret = created.GetAdminKeySecret()
		return secret != ""
	})
	return nodetest.Dial(t, s.URL, secret)
}

func TestO5_EachCallIsServedOrRefusedOnce(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	shop := onboardTenant(t, s, "007", &granaryv1.TenantLimits{ApiCallsPerHour: 11})
	shop.CreateKB(t, "a")
	shop.CreateKB(t, "b")

	// A search has an audit record for each of its knowledge bases.
	ok(shop.Search.Search(t.Context(), &granaryv1.SearchRequest{
		KnowledgeBases: []*granaryv1.SearchTarget{{KnowledgeBase: "a"}, {KnowledgeBase: "b"}},
		Query:          "rye",
	}))(t)
	if _, err := shop.KBs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: "c"}); err == nil {
		t.Fatal("c exists")
	}

	served, limited := int64(3), int64(0)
	for range 36 {
		if rejectionReason(t, shop) == "" {
			served++
		} else {
			limited++
		}
	}

	s.Restart() // stores the audit log
	r := report(t, s, "007")
	if limited == 0 || r.GetCalls() != 40 || r.GetServedCalls() != served || r.GetLimitedCalls() != limited ||
		r.GetRefusedCalls() != limited+1 || r.GetSearches() != 1 {
		t.Errorf("%d calls were served and %d limited: %v", served, limited, r)
	}
}

func TestO5_AnAdaptersCheckOfTheCredentialIsNotBilled(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	shop := onboardTenant(t, s, "shop", nil)
	shop.CreateKB(t, "a")
	key := ok(shop.Access.CreateApiKey(t.Context(), &granaryv1.CreateApiKeyRequest{
		Grants: []*granaryv1.AccessGrant{{Role: "viewer"}},
	}))(t).GetSecret()

	web := apptest.Register(t, s.URL, "none")
	web.CallTool("/mcp/a", key, "query", map[string]any{"query": "rye"})
	if r := web.PostJSON(
		"/v1/chat/completions",
		key,
		map[string]any{"messages": []any{}},
	); r.Status != http.StatusBadRequest {
		t.Fatalf("%d %s", r.Status, r.Body)
	}

	s.Restart() // stores the audit log
	total := ok(
		s.Operator.Cluster.GetUsageReport(t.Context(), &granaryv1.GetUsageReportRequest{Tenant: "shop"}),
	)(
		t,
	).GetTotal()
	if total.GetServedCalls() != 3 {
		t.Errorf("two creations and a search are %d served calls", total.GetServedCalls())
	}
}

func TestO5_AdminsReadTheirOwnTenantAndOperatorsAll(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	ids := []string{"007", "1e5", "acme"}
	for i, id := range ids {
		uploadFile(t, onboardTenant(t, s, id, nil), make([]byte, 100+i), &granaryv1.FileSpec{DisplayName: "f"})
	}

	request := &granaryv1.GetDailyUsageRequest{Days: 3, Csv: true}
	own := ok(clientOf(t, s.URL, s.Data, "1e5", "ada", "admin").Usage.GetDailyUsage(t.Context(), request))(t)
	if own.GetTotal().GetStorageBytes() != 101 || len(own.GetDays()) != 3 ||
		strings.Count(own.GetCsv(), "\ntenants/1e5,") != 3 {
		t.Errorf("the admin gets %v", own)
	}
	_, err := clientOf(t, s.URL, s.Data, "1e5", "bob", "editor").Usage.GetDailyUsage(t.Context(), request)
	if reason(t, err) != apierror.ReasonPermission {
		t.Errorf("an editor gets %v", err)
	}

	var listed []string
	var csv string
	for req := (&granaryv1.GetUsageReportRequest{ByTenant: true, Csv: true, PageSize: 2}); ; {
		page := ok(s.Operator.Cluster.GetUsageReport(t.Context(), req))(t)
		for _, f := range page.GetTenants() {
			listed = append(listed, fmt.Sprint(f.GetTenant(), " ", f.GetStorageBytes()))
		}
		csv += page.GetCsv()
		if req.PageToken = page.GetNextPageToken(); req.GetPageToken() == "" {
			break
		}
	}
	if got := strings.Join(listed, ", "); got != "tenants/007 100, tenants/1e5 101, tenants/acme 102" ||
		strings.Count(csv, "\n") != 1+len(ids) {
		t.Errorf("by tenant: %s\n%s", got, csv)
	}
}

func TestO5_RetriesDeletionsAndANewTenantOfTheSameNameAddNothing(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t, withLLM(llmtest.Start(t, "It is so [1].")))
	acme := onboardTenant(t, s, "acme", nil)
	const text, file = "The office is open from 8 to 18.", "An attachment."

	acme.CreateKB(t, "handbook")
	for _, key := range []string{"first", "first", "second"} {
		added := ok(acme.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "handbook", DocumentId: "hours", RequestId: key},
			Source: &granaryv1.CreateDocumentRequest_Text{Text: text},
		}))(t)
		acme.Settle(t, added.GetDocument().GetName())
	}
	uploadFile(t, acme, []byte(file), &granaryv1.FileSpec{DisplayName: "f"})
	ok(
		ask(t.Context(), acme, &granaryv1.AskRequest{KnowledgeBase: "handbook", Question: "When is the office open?"}),
	)(
		t,
	)

	want := &granaryv1.UsageFigures{
		Answers:            1,
		LlmInputTokens:     321,
		DocumentsProcessed: 1,
		EmbeddedChunks:     1,
		StorageBytes:       int64(len(text + file)),
	}
	s.Restart()
	acme = nodetest.Dial(t, s.URL, acme.Token)
	wantConsumed(t, s, "acme", "after retries", want)

	ok(acme.KBs.DeleteKnowledgeBase(t.Context(), &granaryv1.DeleteKnowledgeBaseRequest{Name: "handbook"}))(t)
	want.StorageBytes = int64(len(file))
	wantConsumed(t, s, "acme", "after the deletion of the knowledge base", want)

	erase := &granaryv1.DeleteTenantRequest{Name: "acme", UndeleteFor: durationpb.New(0)}
	ok(s.Operator.Admin.DeleteTenant(t.Context(), erase))(t)
	uploadFile(t, onboardTenant(t, s, "acme", nil), []byte("new"), &granaryv1.FileSpec{DisplayName: "f"})
	s.Restart()

	wantConsumed(t, s, "acme", "after the erasure", &granaryv1.UsageFigures{StorageBytes: 3})
	if r := report(t, s, "acme"); r.GetCalls() != 1 || r.GetServedCalls() != 1 {
		t.Errorf("the new tenant has made one call: %v", r)
	}
	want.StorageBytes = 3
	wantConsumed(t, s, "", "after the erasure", want)
}

func TestO5_ARestoreBillsNothingAgain(t *testing.T) {
	t.Parallel()
	env := newBackupEnv(t)
	s := env.start("")
	env.populate(s)
	s.Restart()

	want := consumed(t, s, "dev")
	if want.GetEmbeddedChunks() == 0 || want.GetStorageBytes() != quotaStorage(t, s.Clients) {
		t.Fatalf("with %d bytes stored, the bill is %v", quotaStorage(t, s.Clients), want)
	}

	for _, target := range [][]string{{"--store", pg.EmptyDatabase(t)}, {"--data", t.TempDir()}} {
		path := env.create(s)
		s.Stop()
		env.run(nil, append([]string{"restore", path, "--master-key-file", env.masterKey}, target...)...)
		s = env.start(target[1])
		wantConsumed(t, s, "dev", "after a restore with "+target[0], want)
	}

	// A copy of one knowledge base takes storage, but no work.
	env.run(s, "restore", env.create(s), "--kb", "farm", "--as", "copy")
	s.Restart()
	before := want.GetStorageBytes()
	if want.StorageBytes = quotaStorage(t, s.Clients); want.GetStorageBytes() <= before {
		t.Fatal("the copy takes no storage")
	}
	wantConsumed(t, s, "dev", "after the restore of a knowledge base", want)
}

func TestO5_WorkOfSeveralNodesAndWorkersCountsOnce(t *testing.T) {
	testsize.Long(t)
	c := nodetest.StartCluster(t, pg.Database(t), 2, withLLM(llmtest.Start(t, "It is so [1].")))
	worker := addWorker(t, c)

	// The knowledge base may live on either host, and its vectors come from any node.
	acme := nodetest.Dial(t, c.Nodes[0].URL, c.Token("acme", "admin"))
	acme.CreateKB(t, "harvest")
	want := &granaryv1.UsageFigures{Answers: 2, LlmInputTokens: 2 * 321}
	before := worker.Metrics(t).Sum(stepsServed)
	nodetest.Await(t, "the worker embeds", func() bool {
		data := harvestReport(t, 1000+int(want.GetDocumentsProcessed()))
		added := ok(acme.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "harvest"},
			Source: &granaryv1.CreateDocumentRequest_Data{Data: data},
		}))(t)

		want.DocumentsProcessed++
		want.EmbeddedChunks += int64(acme.Settle(t, added.GetDocument().GetName()).GetChunkCount())
		want.StorageBytes += int64(len(data))

		// Each document is parsed in one step, so any further step was an embedding.
		return worker.Metrics(t).Sum(stepsServed)-before > float64(want.GetDocumentsProcessed())
	})
	for _, m := range c.Nodes[:2] {
		question := &granaryv1.AskRequest{KnowledgeBase: "harvest", Question: "Which silo took barley?"}
		ok(ask(t.Context(), nodetest.Dial(t, m.URL, acme.Token), question))(t)
	}

	// Each node stores the rest of its counts when it stops.
	worker.Stop()
	c.Nodes[1].Stop()
	c.Nodes[0].Restart()
	wantConsumed(t, c.Nodes[0].Server, "acme", "in a cluster", want)
}

func TestO5_TranscribedMinutesAreThoseThatTheServiceBills(t *testing.T) {
	t.Parallel()
	service, withService := startSpeechService(t)
	s := nodetest.Start(t, withService)
	s.CreateKB(t, "talks")

	name := uploadRecording(t, s.Clients, "tour.wav", service.Record(70*time.Second, millTour()...))
	s.Settle(t, name)
	ok(s.Documents.ReprocessDocument(t.Context(), &granaryv1.ReprocessDocumentRequest{Name: name}))(t)
	s.Settle(t, name)
	s.Restart()

	var billed time.Duration
	for _, part := range service.Billed() {
		billed += part
	}
	if got := report(t, s, "dev").GetTranscribedMinutes(); billed == 0 || math.Abs(got-billed.Minutes()) > 0.001 {
		t.Errorf("%v minutes, and the service bills %v", got, billed)
	}
}

func TestO5_StorageOfAnEarlierReleaseIsBilledOnceTheUpgradeIsFinished(t *testing.T) {
	testsize.Long(t)
	url := pg.Database(t)
	db := ok(pgx.Connect(t.Context(), url))(t)
	defer db.Close(t.Context())
	ok(db.Exec(t.Context(), `UPDATE data_format SET version = 5; UPDATE schema_floor SET version = 31`))(t)

	s := nodetest.StartCluster(t, url, 1, func(c *node.Config) { c.Cluster.RollbackWindow = time.Hour }).Nodes[0].Server
	officeKB(t, s)
	uploadFile(t, s.Clients, []byte("An attachment."), &granaryv1.FileSpec{DisplayName: "f"})
	if got := report(t, s, "dev").GetStorageBytes(); got != 0 {
		t.Errorf("%d bytes are billed while an earlier release could delete them unnoticed", got)
	}

	want := quotaStorage(t, s.Clients)
	ok(s.Operator.Cluster.FinishUpgrade(t.Context(), &granaryv1.FinishUpgradeRequest{}))(t)
	nodetest.Await(t, "the storage is billed", func() bool { return report(t, s, "dev").GetStorageBytes() == want })
}
