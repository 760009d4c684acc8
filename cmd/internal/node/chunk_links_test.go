package node_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestL3_AnAnswerGivesTheLinkOfAPage(t *testing.T) {
	t.Parallel()
	pages := http.NewServeMux() // it redirects /office to /office/
	pages.HandleFunc("/office/", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `<html><p>Get a locker with <a href="zebra?a=1,2#top">this form</a>, or
			<a href="javascript:print()">print</a> it.`)
	})
	web := httptest.NewServer(pages)
	defer web.Close()
	form := web.URL + "/office/zebra?a=1,2#top"

	model := llmtest.Start(t, "Use [this form]("+form+") [1].")
	s := nodetest.Start(t, withLLM(model), func(c *node.Config) {
		c.Fetch.Ports = []uint16{netip.MustParseAddrPort(web.Listener.Addr().String()).Port()}
	})
	s.CreateKB(t, "handbook")
	name := s.AddURL(t, "handbook", web.URL+"/office").GetName()
	s.Settle(t, name)

	// Reprocessing reads the stored page, so the redirect must be stored too.
	for range 2 {
		chunk := ok(s.Documents.ListChunks(t.Context(), &v1.ListChunksRequest{Parent: name}))(t).GetChunks()[0]
		links := chunk.GetLinks()
		if len(links) != 1 || links[0].GetUrl() != form || links[0].GetText() != "this form" {
			t.Fatalf("the links are %v", links)
		}
		if chunk.GetText()[links[0].GetStart():] != "this form, or print it." {
			t.Errorf("the chunk is %v", chunk)
		}

		ok(s.Documents.ReprocessDocument(t.Context(), &v1.ReprocessDocumentRequest{Name: name}))(t)
		s.Settle(t, name)
	}

	got := ok(ask(t.Context(), s.Clients, &v1.AskRequest{KnowledgeBase: "handbook", Question: "Which locker form?"}))(t)
	if !strings.Contains(lastPrompt(model), form) || !strings.Contains(got.said[0].GetText(), form) {
		t.Errorf("the answer is %v, from:\n%s", got.said, lastPrompt(model))
	}
}
