package qdrant_test

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"os"
	"path"
	"reflect"
	"testing"
	"time"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
)

var record = flag.Bool("record", false, "record the real server's responses")

const responsesFile = "testdata/responses.json"

// exchange is a request and its response.
type exchange struct {
	Method  string `json:"method"`
	Request any    `json:"request"`
	Code    string `json:"code"`
	Answer  any    `json:"answer"`
}

// sentRequest is a request that the store sent.
type sentRequest struct {
	method  string
	request proto.Message
	kind    proto.Message // a message of the response's type
}

// The fake responds to the store's requests as a real server did when the responses were recorded.
func TestFakeRespondsAsRecorded(t *testing.T) {
	got, requests := sendAllRequests(t)
	if *record {
		writeResponses(t, requests)
	}
	data, err := os.ReadFile(responsesFile)
	if err != nil {
		t.Fatal(err)
	}
	var want []exchange
	if err := json.Unmarshal(data, &want); err != nil {
		t.Fatal(err)
	}
	if len(got) != len(want) {
		t.Fatalf("%d requests, and %d answers of the real server: record them again", len(got), len(want))
	}
	for i, g := range got {
		if g.Method != want[i].Method || !reflect.DeepEqual(g.Request, want[i].Request) {
			t.Errorf("request %d is another one than was recorded: record the answers again", i)
			continue
		}
		if !reflect.DeepEqual(g, want[i]) {
			t.Errorf("%s %v\nanswered %s %v\nthe real one %s %v",
				g.Method, g.Request, g.Code, g.Answer, want[i].Code, want[i].Answer)
		}
	}
}

func TestRealServerRespondsAsRecorded(t *testing.T) {
	p := qdranttest.Real(t, "")
	_, requests := sendAllRequests(t)
	data, err := os.ReadFile(responsesFile)
	if err != nil {
		t.Fatal(err)
	}
	var want []exchange
	if err := json.Unmarshal(data, &want); err != nil {
		t.Fatal(err)
	}
	for i, g := range replay(t, p.Addr(), requests) {
		if !reflect.DeepEqual(g, want[i]) {
			t.Errorf("%s %v\nanswers %s %v\nit was %s %v",
				g.Method, g.Request, g.Code, g.Answer, want[i].Code, want[i].Answer)
		}
	}
}

// sendAllRequests makes the store send each kind of request.
func sendAllRequests(t *testing.T) (out []exchange, requests []sentRequest) {
	t.Helper()
	server := qdranttest.New(t, "")
	server.Listen(func(method string, request, answer proto.Message, err error) {
		out = append(out, exchangeOf(t, method, request, answer, err))
		requests = append(requests, sentRequest{method, proto.Clone(request), answer})
	})
	s, ctx := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute, Prefix: "answers"}), t.Context()
	id := func(n int) string { return fmt.Sprintf("%08d-0000-4000-8000-000000000000", n) }
	mine := storeapi.Scope{Tenant: "acme", UID: id(1)}
	a := storeapi.Attempt{Scope: mine, Document: "a", Version: 1, ID: id(2)}
	b := storeapi.Attempt{Scope: mine, Document: "b", Version: 1, ID: id(3)}
	other := storeapi.Attempt{Scope: storeapi.Scope{Tenant: "other", UID: id(4)}, Document: "a", Version: 1, ID: id(5)}
	for _, x := range []storeapi.Attempt{a, b, other} {
		points := []storeapi.Point{{Vectors: [][]float32{{1, 0, 0}, {0, 3, 4}}}, {
			Ordinal: 1,
			Vectors: [][]float32{{.5, .5, 0}},
		}}
		if x == b {
			points = []storeapi.Point{{Vectors: [][]float32{{.2, .9, 0}}}}
		}
		must(t, s.PutPoints(ctx, x, "m", points))
	}
	wantReason(
		t,
		s.PutPoints(ctx, a, "m", []storeapi.Point{{Vectors: [][]float32{{1, 0, 0}, {1, 0}}}}),
		storeapi.ReasonVectorsRejected,
	)
	near := func(q storeapi.NearestQuery) {
		t.Helper()
		q.Model, q.Limit, q.Vectors = "m", 5, []storeapi.SpaceVector{{Vector: []float32{2, .5, 0}}}
		_, _, err := s.NearestPoints(ctx, mine, q)
		must(t, err)
	}
	near(storeapi.NearestQuery{})
	near(storeapi.NearestQuery{
		Attempts: []string{a.ID, id(9)},
		Score:    []storeapi.PointRef{{Document: "b", Attempt: b.ID}, {Document: "b", Attempt: b.ID, Ordinal: 7}},
	})
	near(storeapi.NearestQuery{Attempts: []string{a.ID}, Except: true})
	_, _, err := s.NearestPoints(ctx, mine, storeapi.NearestQuery{
		Model:   "none",
		Limit:   1,
		Vectors: []storeapi.SpaceVector{{Vector: []float32{1}}},
	})
	must(t, err)
	_, err = s.CountPoints(ctx, a, "m")
	must(t, err)
	_, err = s.AttemptPoints(ctx, mine, "m")
	must(t, err)
	must(t, s.DeletePoints(ctx, mine, []string{a.ID, id(9)}))
	_, err = s.AttemptPoints(ctx, mine, "m")
	must(t, err)
	must(t, s.DeleteDocumentPoints(ctx, mine, []string{"b"}))
	_, err = s.AttemptPoints(ctx, mine, "m")
	must(t, err)
	must(t, s.DeleteTenantPoints(ctx, "other"))
	_, err = s.CountPoints(ctx, other, "m")
	must(t, err)
	return out, requests
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// replay sends recorded requests to a real server, and then deletes the collections that they created.
func replay(t *testing.T, addr string, requests []sentRequest) []exchange {
	t.Helper()
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	defer func() { _ = conn.Close() }()
	var out []exchange
	made := make(map[string]bool)
	for _, r := range requests {
		if c, ok := r.request.(*qd.CreateCollection); ok {
			made[c.GetCollectionName()] = true
		}
		answer := r.kind
		if answer == nil || !answer.ProtoReflect().IsValid() {
			answer = &qd.PointsOperationResponse{} // the request fails, so the type does not matter
		}
		answer = answer.ProtoReflect().New().Interface()
		err := conn.Invoke(t.Context(), r.method, r.request, answer)
		out = append(out, exchangeOf(t, r.method, r.request, answer, err))
	}
	for name := range made {
		_, err := qd.NewCollectionsClient(
			conn,
		).Delete(
			context.WithoutCancel(t.Context()),
			&qd.DeleteCollection{CollectionName: name},
		)
		must(t, err)
	}
	return out
}

func writeResponses(t *testing.T, requests []sentRequest) {
	t.Helper()
	data, err := json.MarshalIndent(replay(t, qdranttest.Real(t, "").Addr(), requests), "", " ")
	must(t, err)
	must(t, os.MkdirAll(path.Dir(responsesFile), 0o755))
	must(t, os.WriteFile(responsesFile, append(data, '\n'), 0o644))
}

// exchangeOf normalizes an exchange: it omits timings, operation ids and error messages.
func exchangeOf(t *testing.T, method string, request, answer proto.Message, err error) exchange {
	t.Helper()
	e := exchange{Method: path.Base(method), Request: toJSON(t, request), Code: status.Code(err).String()}
	if err == nil {
		e.Answer = toJSON(t, answer)
	}
	return e
}

func toJSON(t *testing.T, m proto.Message) any {
	t.Helper()
	data, err := protojson.Marshal(m)
	must(t, err)
	var out any
	must(t, json.Unmarshal(data, &out))
	return normalize(out)
}

func normalize(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for key, x := range v {
			switch key {
			case "time", "usage", "operationId", "version", "payload":
				if key != "payload" || reflect.DeepEqual(x, map[string]any{}) {
					delete(v, key)
					continue
				}
			}
			v[key] = normalize(x)
		}
	case []any:
		for i := range v {
			v[i] = normalize(v[i])
		}
	case float64:
		return math.Round(v*1e4) / 1e4
	}
	return v
}
