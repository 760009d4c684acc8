package llm

import (
	"net/http"
	"reflect"
	"testing"

	"granary.dev/granary/internal/llm/llmtest"
)

func TestReasoningIsSentBackAsItWasReceived_L6(t *testing.T) {
	for service, c := range map[string]struct {
		deltas []string
		want   string
	}{
		"Mistral":         {nil, `{}`},
		"DeepSeek":        {[]string{`{"reasoning_content":"a"}`, `{"reasoning_content":"b"}`}, `{"reasoning_content":"ab"}`},
		"DeepSeek, empty": {[]string{`{"reasoning_content":""}`}, `{"reasoning_content":""}`},
		"Ollama":          {[]string{`{"reasoning":"a","reasoning_content":null}`}, `{"reasoning":"a"}`},
		"OpenRouter": {
			[]string{
				`{"reasoning":null,"reasoning_details":[{"type":"reasoning.text","index":0,"text":"a"}]}`,
				`{"reasoning_details":[{"type":"reasoning.text","index":0,"text":"b","signature":null}]}`,
				`{"reasoning_details":[{"type":"reasoning.text","index":0,"signature":"s"}]}`,
				`{"reasoning_details":[{"type":"reasoning.encrypted","index":0,"data":"x"},{"type":"reasoning.encrypted","data":"y"}]}`,
			},
			`{"reasoning_details":[{"type":"reasoning.text","index":0,"text":"ab","signature":"s"},
				{"type":"reasoning.encrypted","index":0,"data":"x"},{"type":"reasoning.encrypted","data":"y"}]}`,
		},
	} {
		s := llmtest.Start(t, "")
		s.SetHandler(llmtest.InTurn(llmtest.CallAfter(c.deltas...), llmtest.ReplyWith("DONE")))
		callAndReturn(t, clientOf(t, s), nil)

		reply := decodeObject(t, s.Requests()[1].Body)["messages"].([]any)[2].(map[string]any)
		delete(reply, "role")
		delete(reply, "tool_calls")
		if !reflect.DeepEqual(reply, decodeObject(t, []byte(c.want))) {
			t.Errorf("%s: sent back %v, want %s", service, reply, c.want)
		}
	}
}

func TestThinkingTokensCountAsOutput_L6(t *testing.T) {
	s := llmtest.Start(t, "")
	s.SetHandler(func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		llmtest.Begin(w)
		llmtest.Piece(w, "It opens at 8 [2].")
		llmtest.Event(w, `{"usage":{"prompt_tokens":700,"completion_tokens":100,"total_tokens":1700}}`)
		llmtest.Event(w, "[DONE]")
	})
	q := question
	q.Usage = &Usage{}

	if _, err := clientOf(t, s).Complete(t.Context(), q); err != nil || *q.Usage != (Usage{Input: 700, Output: 1000}) {
		t.Errorf("%+v, %v", q.Usage, err)
	}
}
