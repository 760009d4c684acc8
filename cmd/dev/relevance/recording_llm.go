package main

import (
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"sync"
)

// recordingLLM stands in for an LLM. It measures its prompts, and gives the same answer to each. So the server's
// rules write the queries, and no question gets a second search.
type recordingLLM struct {
	mu       sync.Mutex
	passages int
	bytes    int
}

var passageStart = regexp.MustCompile(`(?m)^[A-Z2-7]{8,} passage \d+[,:]`)

// ServeHTTP implements OpenAI's Chat Completions API.
func (llm *recordingLLM) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var request struct{ Messages []struct{ Content string } }
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest) // the server then leaves out its images
		return
	}

	llm.mu.Lock()
	for _, m := range request.Messages {
		llm.passages += len(passageStart.FindAllStringIndex(m.Content, -1))
		llm.bytes += len(m.Content)
	}
	llm.mu.Unlock()

	const reply = `{"choices": [{"delta": {"content": "See the passage [1]."}, "finish_reason": "stop"}]}`
	w.Header().Set("Content-Type", "text/event-stream")
	_, _ = io.WriteString(w, "data: "+reply+"\n\ndata: [DONE]\n\n")
}

// takePrompts returns the number of passages and the size of the prompts since its last call.
func (llm *recordingLLM) takePrompts() (passages, bytes int) {
	llm.mu.Lock()
	defer llm.mu.Unlock()

	passages, bytes = llm.passages, llm.bytes
	llm.passages, llm.bytes = 0, 0
	return passages, bytes
}
