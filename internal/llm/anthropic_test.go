package llm

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

// The events of this file have the required fields of the types in Anthropic's Python SDK 2.25.
const messageStart = `{"type":"message_start","message":{"id":"msg_1","type":"message","role":"assistant","model":"large",` +
	`"content":[],"usage":{"input_tokens":5,"cache_creation_input_tokens":20,"cache_read_input_tokens":100,"output_tokens":1}}}`

func blockStart(index int, block string) string {
	return fmt.Sprintf(`{"type":"content_block_start","index":%d,"content_block":%s}`, index, block)
}

func blockDelta(index int, kind, field, value string) string {
	return fmt.Sprintf(
		`{"type":"content_block_delta","index":%d,"delta":{"type":"%s_delta",%q:%q}}`,
		index,
		kind,
		field,
		value,
	)
}

func messageEnd(reason string) string {
	return `{"type":"message_delta","delta":{"stop_reason":"` + reason + `"},"usage":{"output_tokens":40}}`
}

func TestL6_TheMessagesAPIGetsItsThinkingAndCallsBack(t *testing.T) {
	client, s := newTestClient(t, Config{Provider: Anthropic, ReasoningEffort: "minimal"}, streamOf(
		messageStart,
		blockStart(0, `{"type":"thinking","thinking":"","signature":""}`),
		blockDelta(0, "signature", "signature", "sig"),
		blockStart(1, `{"type":"redacted_thinking","data":"x"}`),
		`{"type":"ping"}`,
		blockStart(2, `{"type":"tool_use","id":"a","name":"query","input":{}}`),
		blockDelta(2, "input_json", "partial_json", `{"q":`),
		blockDelta(2, "input_json", "partial_json", `"b"}`),
		blockStart(3, `{"type":"tool_use","id":"b","name":"query","input":{}}`),
		blockDelta(3, "input_json", "partial_json", ""),
		messageEnd("tool_use"),
	))
	req := Request{
		Messages: NewMessages("Be brief.", "When?"),
		Tools:    []Tool{{Name: "query", Description: "d", Parameters: map[string]string{"type": "object"}}},
		Usage:    &Usage{},
	}
	req.Messages[1].Attachments = []Attachment{{Image: Image{MediaType: "image/png", Data: []byte("png")}}}

	reply := mustComplete(t, client, req)
	if *req.Usage != (Usage{Input: 125, Output: 40}) || strings.Contains(string(s.Requests[0].Body), "cache") {
		t.Errorf("%+v for %s", req.Usage, s.Requests[0].Body)
	}

	req.Continues = true
	req.Messages = append(req.Messages,
		Message{Role: "assistant", ToolCalls: reply.ToolCalls, Reasoning: reply.Reasoning},
		Message{Role: "tool", ToolCallID: "a", Content: "1"},
		Message{Role: "tool", ToolCallID: "b", Content: "2"},
	)
	mustComplete(t, client, req)

	const want = `{"model":"small","max_tokens":16384,"stream":true,"system":"Be brief.","output_config":{"effort":"low"},
		"tools":[{"name":"query","description":"d","input_schema":{"type":"object"}}],
		"messages":[
			{"role":"user","content":[
				{"type":"image","source":{"type":"base64","media_type":"image/png","data":"cG5n"}},
				{"type":"text","text":"When?"}]},
			{"role":"assistant","content":[
				{"type":"thinking","thinking":"","signature":"sig"},
				{"type":"redacted_thinking","data":"x"},
				{"type":"tool_use","id":"a","name":"query","input":{"q":"b"}},
				{"type":"tool_use","id":"b","name":"query","input":{}}]},
			{"role":"user","content":[
				{"type":"tool_result","tool_use_id":"a","content":"1"},
				{"type":"tool_result","tool_use_id":"b","content":"2","cache_control":{"type":"ephemeral"}}]}]}`
	sent := s.Requests[1]
	if !reflect.DeepEqual(decodeObject(t, sent.Body), decodeObject(t, []byte(want))) ||
		sent.Header.Get("X-Api-Key") != llmtest.Key {
		t.Errorf("sent %s", sent.Body)
	}

	req.Messages[2].DropOptional()
	if blocks := assistantBlocks(req.Messages[2]); len(blocks) != 2 {
		t.Errorf("a shortened transcript has %v", blocks)
	}
}

func TestL3_AMessageEndsAsItsLastEventSays(t *testing.T) {
	failure := func(kind string) string {
		return `{"type":"error","error":{"type":"` + kind + `","message":"Sorry, ` + llmtest.Key + `"}}`
	}

	for last, want := range map[string]string{
		messageEnd("end_turn"):                      "At 8. false",
		messageEnd("max_tokens"):                    "At 8. true",
		messageEnd("model_context_window_exceeded"): "At 8. true",
		messageEnd("refusal"):                       "ANSWERS_FILTERED ",
		failure("overloaded_error"):                 "ANSWERS_UNAVAILABLE Sorry, [redacted]",
		failure("rate_limit_error"):                 "ANSWERS_RATE_LIMITED Sorry, [redacted]",
		blockDelta(7, "text", "text", "a"):          "ANSWERS_BAD_RESPONSE ",
		`{"type":"ping"}`:                           "ANSWERS_UNAVAILABLE ",
	} {
		client, _ := newTestClient(t, Config{Provider: Anthropic}, streamOf(
			messageStart, blockStart(0, `{"type":"text","text":""}`), blockDelta(0, "text", "text", "At 8."), last))
		var used Usage

		reply, err := client.Complete(t.Context(), Request{Messages: question.Messages, Usage: &used, Once: true})
		got := fmt.Sprint(reply.Text, " ", reply.Truncated)
		if err != nil {
			got = pipeline.ReasonOf(err) + " " + service.MessageOf(err)
		}
		if got != want || used.Input != 125 || used.Output == 0 || strings.Contains(fmt.Sprint(err), "Sorry") {
			t.Errorf("%s: %q, %+v, %v", last, got, used, err)
		}
	}
}

func TestL3_TheMessagesAPIIsFoundAtAnyUsualURLAndVersion(t *testing.T) {
	for _, path := range []string{"/anthropic", "/anthropic/v1/", "/anthropic/v1/messages"} {
		config := Config{Provider: Anthropic, BaseURL: "https://llm.example.com" + path}
		client, _ := newTestClient(t, config, func(w http.ResponseWriter, r *http.Request, _ llmtest.Request) {
			if r.URL.Path != "/anthropic/v1/messages" || r.Header.Get("Anthropic-Version") != "2023-06-01" {
				w.WriteHeader(http.StatusBadRequest)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, `{"type":"message","content":[{"type":"text","text":"At 8."}],"stop_reason":"end_turn"}`)
		})

		if reply := mustComplete(t, client, question); reply.Text != "At 8." {
			t.Errorf("%s: %+v", path, reply)
		}
	}
}

func FuzzMessagesStream(f *testing.F) {
	f.Add(blockStart(0, `{"type":"tool_use","id":"a","name":"q","input":{}}`), blockDelta(0, "text", "text", "a"))
	f.Fuzz(func(t *testing.T, first, second string) {
		client, _ := newTestClient(t, Config{Provider: Anthropic}, streamOf(first, second, messageEnd("end_turn")))
		reply, _ := client.Complete(t.Context(), Request{Messages: question.Messages, Once: true})
		assistantBlocks(Message{ToolCalls: reply.ToolCalls, Reasoning: reply.Reasoning})
	})
}
