package gateway_test

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

func TestFullDiskRejectsOnlyAdditions(t *testing.T) {
	var full atomic.Bool
	env := start(t, func(c *gateway.Config) { c.Full = full.Load })
	env.grains.setScript(func(_ context.Context, a grainCall) (proto.Message, error) {
		if a.kb().GetDeleteDocument() != nil {
			return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Done{Done: &nodev1.Done{}}}, nil
		}
		return knowledgeBaseReply("handbook", 1), nil
	})
	admin := env.token("admin")
	ready := func(query string) (int, map[string]string) {
		res, body := env.do(http.MethodGet, "/ready"+query, "")
		answer := map[string]string{}
		if err := json.Unmarshal([]byte(body), &answer); err != nil {
			t.Fatal(err)
		}
		return res.StatusCode, answer
	}
	const create = "/granary.v1.KnowledgeBaseService/CreateKnowledgeBase"
	if res, body := env.post(admin, create, `{"knowledgeBaseId":"handbook"}`); res.StatusCode != http.StatusOK {
		t.Fatalf("%s %s", res.Status, body)
	}
	if code, answer := ready("?for=writing"); code != http.StatusOK || answer["writing"] != "" {
		t.Errorf("%d %v", code, answer)
	}
	full.Store(true)
	for procedure, body := range map[string]string{
		create: `{"knowledgeBaseId":"handbook"}`,
		"/granary.v1.DocumentService/CreateDocument": `{"spec":{"knowledgeBase":"handbook"},"text":"x"}`,
		"/granary.v1.DocumentService/AppendUpload":   `{"data":"eA=="}`,
	} {
		res, answer := env.post(admin, procedure, body)
		if res.StatusCode != http.StatusTooManyRequests ||
			!strings.Contains(answer, "STORE_FULL") && !strings.Contains(answer, "resource_exhausted") ||
			!strings.Contains(answer, "Delete documents or free up disk space") ||
			res.Header.Get("Retry-After") != "" {
			t.Errorf("%s: %s %v %s", procedure, res.Status, res.Header, answer)
		}
	}
	if _, err := env.upload(
		specMessage("handbook"),
		dataMessage([]byte("x")),
	); err == nil ||
		reasonOf(t, err) != "STORE_FULL" {
		t.Errorf("an upload: %v", err)
	}
	for procedure, body := range map[string]string{getHandbook: nameHandbook,
		"/granary.v1.DocumentService/DeleteDocument": `{"name":"knowledgeBases/handbook/documents/d1"}`} {
		if res, answer := env.post(admin, procedure, body); res.StatusCode != http.StatusOK {
			t.Errorf("%s: %s %s", procedure, res.Status, answer)
		}
	}
	if code, answer := ready(""); code != http.StatusOK || answer["status"] != "ready" ||
		!strings.HasPrefix(answer["writing"], "STORE_FULL: ") {
		t.Errorf("%d %v", code, answer)
	}
	if code, answer := ready("?for=writing"); code != http.StatusServiceUnavailable || answer["status"] != "not ready" {
		t.Errorf("%d %v", code, answer)
	}
}

// I1: the audit log's remaining disk space is reserved for calls that free space.
func TestDeletionsAreAuditedOnAFullDisk(t *testing.T) {
	a := &fakeAuditor{ready: storeapi.ErrFull}
	env := start(t, withAudit(a))
	env.grains.answer(&nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Done{Done: &nodev1.Done{}}})
	res, body := env.post(env.token("admin"), getHandbook, nameHandbook)
	if res.StatusCode != http.StatusServiceUnavailable || !strings.Contains(body, "no disk space for the audit log") {
		t.Errorf("reading: %s %s", res.Status, body)
	}
	a.take()
	res, body = env.post(
		env.token("admin"),
		"/granary.v1.DocumentService/DeleteDocument",
		`{"name":"knowledgeBases/handbook/documents/d1"}`,
	)
	if res.StatusCode != http.StatusOK {
		t.Errorf("deleting: %s %s", res.Status, body)
	}
	if r := a.one(t); r.Method != "granary.v1.DocumentService/DeleteDocument" || r.Code != "ok" {
		t.Errorf("recorded %+v", r)
	}
}
