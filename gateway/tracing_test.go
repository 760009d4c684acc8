package gateway_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/tracing"
)

// A client's trace, as its header names it.
const (
	clientTrace  = "0af7651916cd43dd8448eb211c80319c"
	clientParent = "00-" + clientTrace + "-b7ad6b7169203331-"
)

// startTraced is a gateway that records a share of the traces that begin there, and what it recorded.
func startTraced(
	t testing.TB,
	g *fakeGrains,
	share float64,
) (call func(headers ...string) int, recorded *tracetest.InMemoryExporter) {
	t.Helper()
	recorded = tracetest.NewInMemoryExporter()
	var tracer *tracing.Tracer
	if share >= 0 {
		tracer = tracing.New(sdk.NewTracerProvider(sdk.WithSyncer(recorded)), share)
	}
	authority, err := auth.Open(t.TempDir() + "/key.pem")
	if err != nil {
		t.Fatal(err)
	}
	token, err := authority.Issue(auth.Grant{
		Tenant:  "acme",
		Subject: "ada",
		Roles:   []string{"viewer"},
		Life:    time.Hour,
	})
	if err != nil {
		t.Fatal(err)
	}
	door, err := gateway.New(gateway.Config{
		Grains:    g,
		Blobs:     newFakeBlobs(),
		Verifier:  authority,
		UploadKey: caller.Secret(strings.Repeat("k", 32)),
		Observers: gateway.Observers{Tracer: tracer},
	})
	if err != nil {
		t.Fatal(err)
	}
	bearer := "Bearer " + token.Reveal()
	return func(headers ...string) int {
		req := httptest.NewRequest(http.MethodPost, getKB, strings.NewReader(`{"name":"handbook"}`))
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Authorization", bearer)
		for i := 0; i+1 < len(headers); i += 2 {
			req.Header.Add(headers[i], headers[i+1])
		}
		w := httptest.NewRecorder()
		door.Handler().ServeHTTP(w, req)
		return w.Code
	}, recorded
}

func TestF3_CallsGoOnWithTheTracesOfTheirClients(t *testing.T) {
	g, reached := &fakeGrains{}, ""
	g.setScript(func(ctx context.Context, _ grainCall) (proto.Message, error) {
		reached = tracing.ID(ctx)
		return knowledgeBaseReply("handbook", 1), nil
	})
	call, recorded := startTraced(t, g, 0)
	for header, want := range map[string]int{clientParent + "01": 1, clientParent + "00": 0, "": 0, "00-nonsense-01": 0} {
		recorded.Reset()
		reached = ""
		if got := call(tracing.Header, header); got != http.StatusOK {
			t.Fatal(got)
		}
		spans := recorded.GetSpans()
		if len(spans) != want || want == 1 != (reached == clientTrace) {
			t.Fatalf("%q: %d spans, and the trace %q reaches the grain", header, len(spans), reached)
		}
		if want == 0 {
			continue
		}
		said := map[string]string{}
		for _, a := range spans[0].Attributes {
			said[string(a.Key)] = a.Value.String()
		}
		if spans[0].Name != "granary.v1.KnowledgeBaseService/GetKnowledgeBase" ||
			spans[0].Parent.SpanID().String() != "b7ad6b7169203331" ||
			said["tenant.id"] != "acme" ||
			said["user.id"] != "ada" ||
			said["rpc.code"] != "ok" ||
			said["request.id"] == "" {
			t.Errorf("%s: %v", spans[0].Name, said)
		}
	}
}

func TestF3_ASpanNamesTheReasonOfAnErrorAndNotItsText(t *testing.T) {
	g := &fakeGrains{}
	call, recorded := startTraced(t, g, 1)
	for reason, code := range map[string]apierror.Code{apierror.ReasonKnowledgeBaseNotFound: apierror.CodeNotFound, apierror.ReasonUnavailable: apierror.CodeUnavailable} {
		recorded.Reset()
		g.fail(apierror.Errorf(code, reason, "the text of an error has secrets"))
		call()
		span := recorded.GetSpans()[0]
		fault := code == apierror.CodeUnavailable // the caller's are none of the server
		if (span.Status.Description == reason) != fault {
			t.Errorf("%s: %+v", reason, span.Status)
		}
		for _, a := range span.Attributes {
			if strings.Contains(a.Value.String(), "secrets") {
				t.Errorf("%s has %s", a.Key, a.Value.String())
			}
		}
	}
}

// F3: a call whose trace is not recorded allocates no more than one of a gateway without traces.
func TestF3_CallsThatAreNotRecordedCostNothing(t *testing.T) {
	g := &fakeGrains{}
	g.answer(knowledgeBaseReply("handbook", 1))
	measure := func(share float64) float64 {
		call, _ := startTraced(t, g, share)
		return testing.AllocsPerRun(200, func() { call() })
	}
	without, with := measure(-1), measure(0)
	t.Logf("%v allocations without traces, %v with", without, with)
	if with > without+1 { // the runtime's own, now and then
		t.Errorf("%v allocations, and %v without traces", with, without)
	}
}
