package qdrant_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
)

var record = flag.Bool("record", false, "record the real server's responses")

const responsesFile = "testdata/responses.json"

// exchange is a request and its response.
type exchange struct {
	Method  string `json:"method"` // such as qdrant.Points/Upsert
	Request any    `json:"request"`
	Code    string `json:"code"`
	Answer  any    `json:"answer"`
}

// sentRequest is a request that the store sent.
type sentRequest struct {
	method  string // such as /qdrant.Points/Upsert
	request proto.Message
}

// With -record, the test first records a real server's responses to the requests that the store sends now.
func TestFakeRespondsAsRecorded(t *testing.T) {
	if *record {
		exchanges := replay(t, qdranttest.Real(t, ""), sendAllRequests(t))
		data, err := json.MarshalIndent(exchanges, "", " ")
		must(t, err)
		must(t, os.WriteFile(responsesFile, append(data, '\n'), 0o644))
	}
	expectRecordedResponses(t, qdranttest.New(t, ""))
}

func TestRealServerRespondsAsRecorded(t *testing.T) {
	expectRecordedResponses(t, qdranttest.Real(t, ""))
}

func expectRecordedResponses(t *testing.T, s server) {
	t.Helper()
	data, err := os.ReadFile(responsesFile)
	must(t, err)
	var recorded []exchange
	must(t, json.Unmarshal(data, &recorded))

	var requests []sentRequest
	for _, e := range recorded {
		encoded, err := json.Marshal(e.Request)
		must(t, err)
		request := dynamicpb.NewMessage(findMethod(t, e.Method).Input())
		must(t, protojson.Unmarshal(encoded, request))
		requests = append(requests, sentRequest{"/" + e.Method, request})
	}

	for i, got := range replay(t, s, requests) {
		if want := recorded[i]; !reflect.DeepEqual(got, want) {
			t.Errorf(
				"%s %v\ngot %s %v\nrecorded %s %v",
				got.Method,
				got.Request,
				got.Code,
				got.Answer,
				want.Code,
				want.Answer,
			)
		}
	}
}

func findMethod(t *testing.T, method string) protoreflect.MethodDescriptor {
	t.Helper()
	name := strings.ReplaceAll(strings.TrimPrefix(method, "/"), "/", ".")
	descriptor, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
	must(t, err)
	return descriptor.(protoreflect.MethodDescriptor)
}

// sendAllRequests makes the store send each kind of request.
func sendAllRequests(t *testing.T) (requests []sentRequest) {
	t.Helper()
	server := qdranttest.New(t, "")
	server.Listen(func(method string, request, _ proto.Message, _ error) {
		// The description of a collection has counts of segments and defaults that vary between servers.
		if method != qd.Collections_Get_FullMethodName {
			requests = append(requests, sentRequest{method, proto.Clone(request)})
		}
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
	must(t, s.EraseDocumentPoints(ctx, mine, []string{"b"}))
	_, err = s.AttemptPoints(ctx, mine, "m")
	must(t, err)
	must(t, s.EraseTenantPoints(ctx, "other"))
	_, err = s.CountPoints(ctx, other, "m")
	must(t, err)
	return requests
}

// replay sends requests to a server, and then deletes the collections that they created.
func replay(t *testing.T, s server, requests []sentRequest) (exchanges []exchange) {
	t.Helper()
	conn := dial(t, s)
	var created []string
	for _, r := range requests {
		response := dynamicpb.NewMessage(findMethod(t, r.method).Output())
		err := conn.Invoke(t.Context(), r.method, r.request, response)
		e := exchangeOf(t, r.method, r.request, response, err)
		exchanges = append(exchanges, e)

		if r.method == qd.Collections_Create_FullMethodName {
			created = append(created, e.Request.(map[string]any)["collectionName"].(string))
		}
	}

	for _, name := range created {
		_, err := qd.NewCollectionsClient(conn).Delete(t.Context(), &qd.DeleteCollection{CollectionName: name})
		must(t, err)
	}
	return exchanges
}

// exchangeOf normalizes an exchange: it omits timings, operation ids and error messages.
func exchangeOf(t *testing.T, method string, request, answer proto.Message, err error) exchange {
	t.Helper()
	e := exchange{Method: method[1:], Request: toJSON(t, request), Code: status.Code(err).String()}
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
