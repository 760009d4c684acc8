package gateway_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/report"
	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// fakeCluster is a fake of the cluster's operator interface. It responds with its fields or with fail, and
// records its calls.
type fakeCluster struct {
	mu    sync.Mutex
	asked []string
	fail  error

	nodes []*v1.Node
	next  string // position of the next page
}

func (s *fakeCluster) note(format string, args ...any) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = append(s.asked, fmt.Sprintf(format, args...))
	return s.fail
}

func (s *fakeCluster) calls() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.asked...)
}

func (s *fakeCluster) last() string {
	if all := s.calls(); len(all) > 0 {
		return all[len(all)-1]
	}
	return ""
}

func (s *fakeCluster) Nodes(context.Context) ([]*v1.Node, error) {
	return s.nodes, s.note("nodes")
}

func (s *fakeCluster) FinishUpgrade(_ context.Context, dryRun bool) (*v1.FinishUpgradeResponse, error) {
	return &v1.FinishUpgradeResponse{}, s.note("upgrade %v", dryRun)
}

func (s *fakeCluster) Resume(context.Context, bool) (*v1.ResumeClusterResponse, error) {
	return &v1.ResumeClusterResponse{Resumed: true}, s.note("resume")
}

func (s *fakeCluster) RepairVectors(_ context.Context, from string) (*v1.RepairVectorsResponse, error) {
	return &v1.RepairVectorsResponse{}, s.note("repair vectors %q", from)
}

func (s *fakeCluster) AcknowledgeRewind(context.Context) (int64, error) {
	return 2, s.note("acknowledge")
}

func (s *fakeCluster) View(context.Context) (*v1.ClusterView, error) {
	return nil, s.note("view")
}

func (s *fakeCluster) Placement(_ context.Context, tenant, kb string) (*v1.Placement, error) {
	return nil, s.note("placement %q %q", tenant, kb)
}

func (s *fakeCluster) Activations(_ context.Context, q operator.ActivationQuery) (*v1.ListActivationsResponse, error) {
	return &v1.ListActivationsResponse{NextPageToken: s.next}, s.note("activations %q %q %q %d",
		q.Node, q.Tenant, q.After, q.Limit)
}

func (s *fakeCluster) Health(context.Context) (*v1.ClusterHealth, error) {
	return nil, s.note("health")
}

func (s *fakeCluster) Map(context.Context, string) (*v1.GetClusterMapResponse, error) {
	return &v1.GetClusterMapResponse{}, s.note("map")
}

func (s *fakeCluster) Advice(context.Context) (*v1.GetAdviceResponse, error) {
	return &v1.GetAdviceResponse{}, s.note("advice")
}

func (s *fakeCluster) Totals(context.Context, []string, report.Period) ([]report.Figures, error) {
	return nil, s.note("totals")
}

func (s *fakeCluster) Report(
	_ context.Context,
	tenant string,
	p report.Period,
) ([]report.Figures, report.Figures, error) {
	day := report.Figures{
		From:            20_000,
		To:              20_000,
		Usage:           storeapi.Usage{Users: 3, Calls: 9},
		Satisfaction:    4.5,
		Completion:      math.NaN(),
		Relevance:       math.NaN(),
		FillMinutes:     math.NaN(),
		DocumentSeconds: math.NaN(),
		Availability:    99,
	}
	return []report.Figures{day}, day, s.note("report %q %d", tenant, p.To-p.From+1)
}

func (s *fakeCluster) ScalingPlan(_ context.Context, sizes []*v1.ScalingSize) (*v1.GetScalingPlanResponse, error) {
	return &v1.GetScalingPlanResponse{}, s.note("scaling %d", len(sizes))
}

func (s *fakeCluster) Drain(_ context.Context, node string) error { return s.note("drain %q", node) }

func (s *fakeCluster) Relocate(_ context.Context, tenant, node string) error {
	return s.note("relocate %q %q", tenant, node)
}

func (s *fakeCluster) Rebalance(_ context.Context, dryRun bool) ([]*v1.TenantMove, error) {
	return nil, s.note("rebalance %v", dryRun)
}

func (s *fakeCluster) DeadLetters(_ context.Context, after string, limit int) ([]*v1.DeadLetter, string, error) {
	return nil, s.next, s.note("dead letters %q %d", after, limit)
}

func (s *fakeCluster) DeadLetter(_ context.Context, tenant, kb, document string) error {
	return s.note("dead letter %q %q %q", tenant, kb, document)
}

func (s *fakeCluster) Drop(_ context.Context, p storeapi.CachePattern) (*v1.InvalidateCacheResponse, error) {
	return &v1.InvalidateCacheResponse{}, s.note("drop %q %q %q", p.Kind, p.Tenant, p.KnowledgeBase)
}

// startCluster starts a gateway with a fakeCluster, and returns an operator's client.
func startCluster(t *testing.T) (*testEnv, *fakeCluster, granaryv1connect.ClusterServiceClient) {
	t.Helper()
	s := &fakeCluster{}
	env := start(t, func(c *gateway.Config) { c.Cluster, c.Caches, c.Usage = s, s, s })
	return env, s, granaryv1connect.NewClusterServiceClient(env.client(env.operatorToken()))
}

func same(t *testing.T, got, want proto.Message) {
	t.Helper()
	if !proto.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestNodesAreListedByNameInPages_A7(t *testing.T) {
	_, s, c := startCluster(t)
	s.nodes = []*v1.Node{{Id: "n3#c"}, {Id: "n1#b"}, {Id: "n1#a"}}
	token := ""
	for i, want := range []string{"n1#a", "n1#b", "n3#c"} {
		page, err := c.ListNodes(t.Context(), &v1.ListNodesRequest{PageSize: 1, PageToken: token})
		token = page.GetNextPageToken()
		if err != nil || len(page.GetNodes()) != 1 || page.GetNodes()[0].GetId() != want || (token == "") != (i == 2) {
			t.Fatalf("page %d: %v, %v", i, page, err)
		}
	}
	if s.nodes[0].GetId() != "n3#c" {
		t.Error("the cluster's own list was changed")
	}
}

func TestPlacementTakesNamesAndIDs_A7(t *testing.T) {
	_, s, c := startCluster(t)
	for req, want := range map[*v1.GetPlacementRequest]string{
		{Tenant: "acme", KnowledgeBase: "handbook"}:                        `placement "acme" "handbook"`,
		{Tenant: "tenants/acme", KnowledgeBase: "knowledgeBases/handbook"}: `placement "acme" "handbook"`,
		{Tenant: "acme"}: `placement "acme" ""`,
	} {
		if _, err := c.GetPlacement(t.Context(), req); err != nil || s.last() != want {
			t.Errorf("%v: asked %s, %v", req, s.last(), err)
		}
	}
}

func TestActivationsPageWithinTheirQuery_A7(t *testing.T) {
	_, s, c := startCluster(t)
	s.next = "n1/kb/acme/handbook"
	first, err := c.ListActivations(t.Context(), &v1.ListActivationsRequest{
		Node:     "nodes/n1",
		Tenant:   "tenants/acme",
		PageSize: 7,
	})
	if err != nil || s.last() != `activations "n1" "acme" "" 7` {
		t.Fatalf("asked %s, %v", s.last(), err)
	}
	token := first.GetNextPageToken()
	s.next = ""
	next, err := c.ListActivations(t.Context(), &v1.ListActivationsRequest{
		Node:      "n1",
		Tenant:    "acme",
		PageToken: token,
	})
	if err != nil || s.last() != `activations "n1" "acme" "n1/kb/acme/handbook" 50` || next.GetNextPageToken() != "" {
		t.Errorf("asked %s, got %v, %v", s.last(), next, err)
	}
	before := len(s.calls())
	for _, req := range []*v1.ListActivationsRequest{
		{PageToken: token}, {Node: "n2", Tenant: "acme", PageToken: token}, {Node: "n1", PageToken: token},
		{Node: "n1", Tenant: "acme", PageToken: "!"}, {Node: "n1", Tenant: "acme", PageToken: token[:20]},
	} {
		_, err := c.ListActivations(t.Context(), req)
		if connect.CodeOf(err) != connect.CodeInvalidArgument ||
			detailsOf(t, err).info.GetReason() != apierror.ReasonPageTokenInvalid {
			t.Errorf("%v: %v", req, err)
		}
	}
	if _, err := c.ListDeadLetters(
		t.Context(),
		&v1.ListDeadLettersRequest{PageToken: token},
	); detailsOf(
		t,
		err,
	).info.GetReason() != apierror.ReasonPageTokenInvalid {
		t.Errorf("a token of another list: %v", err)
	}
	if len(s.calls()) != before {
		t.Error("a page token that is none reached the cluster")
	}
}

func TestAnUpgradeCanBeADryRun_H3(t *testing.T) {
	_, s, c := startCluster(t)
	for _, dryRun := range []bool{true, false} {
		_, err := c.FinishUpgrade(t.Context(), &v1.FinishUpgradeRequest{DryRun: dryRun})
		if err != nil || s.last() != fmt.Sprintf("upgrade %v", dryRun) {
			t.Errorf("%v, asked %q", err, s.last())
		}
	}
}

// F2: an average without samples is omitted.
func TestF2_UsageReachesOperators(t *testing.T) {
	_, s, c := startCluster(t)
	got, err := c.GetUsageReport(t.Context(), &v1.GetUsageReportRequest{Tenant: "tenants/acme"})
	if err != nil {
		t.Fatal(err)
	}
	day := &v1.UsageFigures{
		Date:                "2024-10-04",
		EndDate:             "2024-10-04",
		ActiveUsers:         3,
		Calls:               9,
		Satisfaction:        proto.Float64(4.5),
		AvailabilityPercent: proto.Float64(99),
	}
	same(t, got, &v1.GetUsageReportResponse{Days: []*v1.UsageFigures{day}, Total: day})
	if asked := s.calls(); asked[len(asked)-1] != `report "acme" 30` {
		t.Errorf("asked for %v", asked)
	}
}

func TestChangesReachTheClusterAndTheLog_A7(t *testing.T) {
	env, s, c := startCluster(t)
	call := map[string]func() error{
		`drain "n1"`: func() error {
			_, err := c.DrainNode(t.Context(), &v1.DrainNodeRequest{Name: "nodes/n1"})
			return err
		},
		`relocate "acme" "n2"`: func() error {
			_, err := c.RelocateTenant(t.Context(), &v1.RelocateTenantRequest{Tenant: "tenants/acme", Node: "nodes/n2"})
			return err
		},
		`relocate "acme" ""`: func() error {
			_, err := c.RelocateTenant(t.Context(), &v1.RelocateTenantRequest{Tenant: "acme"})
			return err
		},
		`dead letter "acme" "handbook" "d.1"`: func() error {
			env.grains.answer(
				&nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Document{Document: &v1.Document{}}},
			)
			_, err := c.RetryDeadLetter(t.Context(), &v1.RetryDeadLetterRequest{
				Tenant:   "acme",
				Document: "knowledgeBases/handbook/documents/d.1",
			})
			return err
		},
		`drop "answers" "acme" "hand*"`: func() error {
			_, err := c.InvalidateCache(t.Context(), &v1.InvalidateCacheRequest{
				Pattern: "answers/hand*",
				Tenant:  "tenants/acme",
			})
			return err
		},
		`drop "" "" ""`: func() error {
			_, err := c.InvalidateCache(t.Context(), &v1.InvalidateCacheRequest{Pattern: "*"})
			return err
		},
		`rebalance false`: func() error {
			_, err := c.Rebalance(t.Context(), &v1.RebalanceRequest{})
			return err
		},
	}
	for want, do := range call {
		if err := do(); err != nil || s.last() != want {
			t.Errorf("asked %s, want %s: %v", s.last(), want, err)
		}
	}
	if a := env.grains.last(t); a.kind != "kb" || a.tenant != "acme" || a.id != "handbook" ||
		a.kb().GetReprocessDocument().GetName() != "knowledgeBases/handbook/documents/d.1" || !a.kb().GetHeader().GetInternal() {
		t.Errorf("the retry asked %v", a)
	}
	if n := strings.Count(env.log.String(), `"msg":"cluster change requested by operator"`); n != len(call) {
		t.Errorf("%d changes are in the log, want %d", n, len(call))
	}
	for _, part := range []string{`"operator":"olga"`, `"method":"granary.v1.ClusterService/DrainNode"`, `"relocated_tenant":"acme"`, `"node":"n2"`} {
		if !strings.Contains(env.log.String(), part) {
			t.Errorf("the log has no %s", part)
		}
	}
	if _, err := c.Rebalance(
		t.Context(),
		&v1.RebalanceRequest{DryRun: true},
	); err != nil ||
		s.last() != "rebalance true" {
		t.Errorf("asked %s: %v", s.last(), err)
	}
	if a := env.grains.last(t); a.kind != "kb" || a.tenant != "acme" || a.id != "handbook" ||
		a.kb().GetReprocessDocument().GetName() != "knowledgeBases/handbook/documents/d.1" || !a.kb().GetHeader().GetInternal() {
		t.Errorf("the retry asked %v", a)
	}
	if n := strings.Count(env.log.String(), `"msg":"cluster change requested by operator"`); n != len(call) {
		t.Error("a dry run is logged as a change")
	}
}

func TestDeadLettersAreListedInPages_A7(t *testing.T) {
	_, s, c := startCluster(t)
	s.next = "acme\x00kb\x00handbook\x00d1"
	got, err := c.ListDeadLetters(t.Context(), &v1.ListDeadLettersRequest{PageSize: 1})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.ListDeadLetters(t.Context(), &v1.ListDeadLettersRequest{PageToken: got.GetNextPageToken()})
	if err != nil ||
		s.last() != fmt.Sprintf("dead letters %q 50", s.next) {
		t.Errorf("asked %s, %v", s.last(), err)
	}
}

func TestErrorsOfTheClusterReachTheOperator_A7(t *testing.T) {
	env, s, c := startCluster(t)
	for _, want := range []*apierror.Error{
		apierror.Errorf(apierror.CodeNotFound, apierror.ReasonNodeNotFound, "There is no node n9."),
		apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonNodeState,
			"n9 is the last node.").With("node", "n9"),
		apierror.Errorf(apierror.CodeAborted, apierror.ReasonClusterMoving,
			"Partitions are moving.").After(time.Second),
		apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonNodeUnreachable, "n9 does not answer."),
	} {
		s.fail = want
		_, err := c.DrainNode(t.Context(), &v1.DrainNodeRequest{Name: "n9"})
		if d := detailsOf(t, err); int(connect.CodeOf(err)) != int(want.Code) || d.info.GetReason() != want.Reason ||
			!strings.Contains(err.Error(), want.Message) {
			t.Errorf("%v became %v", want, err)
		}
	}
	s.fail = fmt.Errorf("pq: password hunter2: %w", storeapi.ErrUnavailable)
	_, err := c.ListDeadLetters(t.Context(), &v1.ListDeadLettersRequest{})
	if connect.CodeOf(err) != connect.CodeUnavailable || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("store down: %v", err)
	}
	s.fail = errors.New("pq: password hunter2")
	for procedure, body := range unaryMethods(t) {
		if strings.HasPrefix(procedure, clusterService) {
			if res, out := env.post(
				env.operatorToken(),
				procedure,
				body,
			); res.StatusCode != 500 ||
				strings.Contains(out, "hunter2") {
				t.Errorf("%s: %d %s", procedure, res.StatusCode, out)
			}
		}
	}
}

func TestClusterRequestsAreValidated_A7(t *testing.T) {
	env, s, _ := startCluster(t)
	for method, bodies := range map[string][]string{
		"GetPlacement":    {`{}`, `{"tenant":"ACME"}`, `{"tenant":"../x"}`, `{"tenant":"acme","knowledgeBase":"a/b"}`},
		"ListActivations": {`{"node":"a b"}`, `{"tenant":"-"}`, `{"pageSize":1001}`, `{"pageSize":-1}`},
		"ListNodes":       {`{"pageSize":1001}`, `{"pageToken":"` + strings.Repeat("x", 513) + `"}`},
		"DrainNode":       {`{}`, `{"name":"nodes/"}`, `{"name":"n1#boot"}`, `{"name":"` + strings.Repeat("n", 135) + `"}`},
		"RelocateTenant":  {`{"node":"n1"}`, `{"tenant":"acme","node":"a/b"}`},
		"RetryDeadLetter": {`{"tenant":"acme","document":"d1"}`, `{"document":"knowledgeBases/handbook/documents/d1"}`},
		"ListDeadLetters": {`{"pageSize":9999}`},
		"Rebalance":       {`{"dryRunn":true}`},
		"InvalidateCache": {`{"pattern":"chunks"}`, `{"pattern":"questions/a"}`, `{"pattern":"answers/"}`, `{"pattern":"answers/[a]"}`, `{"tenant":"*"}`},
	} {
		for _, body := range bodies {
			res, out := env.post(env.operatorToken(), clusterService+method, body)
			if res.StatusCode != http.StatusBadRequest || !strings.Contains(out, apierror.ReasonRequestInvalid) {
				t.Errorf("%s %s: %d %s", method, body, res.StatusCode, out)
			}
		}
	}
	if len(s.calls()) != 0 {
		t.Errorf("the cluster was asked %v", s.calls())
	}
}
