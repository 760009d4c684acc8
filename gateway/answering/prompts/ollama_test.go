package prompts

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline/service"
	"granary.dev/granary/internal/testkit/childproc"
	"granary.dev/granary/internal/testkit/porttest"
	"granary.dev/granary/internal/testkit/testsize"
)

const (
	englishText = "Employees can work from home on some days, if their manager agrees. "
	numberText  = "| 481,207 | 93,114 | 702,655 |\n"
	chineseText = "员工经主管同意后可以在家办公。"
)

// fullQuestion has more passages of a text than a prompt holds.
func fullQuestion(text string) Question {
	return Question{
		Text:     "Which?",
		Passages: slices.Repeat([]answercheck.Passage{{Text: strings.Repeat(text, 600/len(text))}}, 50),
	}
}

func ollamaWriter(t *testing.T, url string, change ...func(*llm.Config)) *Writer {
	return writer(
		t,
		&llmtest.Server{URL: url + "/v1"},
		append(change, func(c *llm.Config) { c.Provider = llm.Ollama })...)
}

// fakeOllama replies with a message, and passes each request on. Its model is loaded with a window.
func fakeOllama(t *testing.T, window int, message string) (url string, requests chan string) {
	requests = make(chan string, 10)

	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/ps", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"models":[{"name":"small:latest","context_length":%d}]}`, window)
	})
	mux.HandleFunc("POST /api/chat", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- string(body)

		w.Header().Set("Content-Type", "application/x-ndjson")
		fmt.Fprintf(w, `{"model":"small","message":%s,"done":false}`+"\n", message)
		fmt.Fprintln(w, `{"done":true,"done_reason":"stop","prompt_eval_count":70,"eval_count":5}`)
	})

	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL, requests
}

func TestL3_OllamaGetsAWindowThatHoldsThePrompt(t *testing.T) {
	for name, c := range map[string]struct {
		q                       Question
		maxPrompt, loaded, want int
	}{
		"short":         {q: hours, want: 8192},
		"full":          {q: fullQuestion(englishText), loaded: 4096, want: 8192},
		"numbers":       {q: fullQuestion(numberText), want: 12288},
		"larger prompt": {q: fullQuestion(chineseText), maxPrompt: 24 << 10, want: 16384},
		"loaded larger": {q: hours, loaded: 32768, want: 32768},
	} {
		url, requests := fakeOllama(t, c.loaded, `{"thinking":"Hm.","content":"This [1]."}`)
		c.q.Usage = &llm.Usage{}
		w := ollamaWriter(t, url, func(config *llm.Config) { config.MaxPrompt = c.maxPrompt })

		got, _, err := write(t.Context(), w, c.q)
		if err != nil || got != "This.[1]" || *c.q.Usage != (llm.Usage{Input: 70, Output: 5}) {
			t.Fatalf("%s: %q, %+v, %v", name, got, c.q.Usage, err)
		}
		_, sent, _ := strings.Cut(<-requests, `"options"`)
		if !strings.Contains(sent, fmt.Sprintf(`"num_ctx":%d,`, c.want)) ||
			!strings.Contains(sent, `"truncate":false`) || strings.Contains(sent, `"shift"`) {
			t.Errorf("%s: sent %s", name, sent)
		}
	}
}

func TestL6_OllamaGetsToolCallsAndImagesInItsOwnForm(t *testing.T) {
	url, requests := fakeOllama(t, 0,
		`{"content":"Yes [1].","tool_calls":[{"function":{"name":"query","arguments":{"query":"a"}}}]}`)
	w := ollamaWriter(t, url, twoImages, func(c *llm.Config) { c.ReasoningEffort = "none" })

	if err := w.CheckTools(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, _, err := write(t.Context(), w, figureQuestion(64)); err != nil {
		t.Fatal(err)
	}

	sent := <-requests + <-requests + <-requests
	for _, want := range []string{`"arguments":{"query":"a"}`, `"tool_name":"query"`, `"think":false`, `"images":["`} {
		if !strings.Contains(sent, want) {
			t.Errorf("the requests lack %s", want)
		}
	}
}

func TestL3_BehindAProxyOllamasPromptIsShortenedIfItsTokensNeedIt(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusForbidden, http.StatusFound, http.StatusOK} {
		var nativeCalls atomic.Int32
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/v1/chat/completions":
				llmtest.Whole(w, "This [1].")
			case "/api/chat":
				nativeCalls.Add(1)
				http.Error(w, "Welcome", status)
			}
		}))
		t.Cleanup(proxy.Close)
		w := ollamaWriter(t, proxy.URL)

		for _, text := range []string{englishText, numberText, chineseText} {
			got, end, err := write(t.Context(), w, fullQuestion(text))
			isShortened := strings.Contains(end.Fallback.Message, "context window")
			if err != nil || got != "This.[1]" || isShortened != (text != englishText) || nativeCalls.Load() != 1 {
				t.Errorf("status %d, %q: %q, %+v, %v after %d tries", status, text, got, end, err, nativeCalls.Load())
			}
		}
	}
}

// startOllama runs the real server. Its model "small" has a context window of at most 8,192 tokens.
func startOllama(t *testing.T) (url, log string) {
	testsize.Long(t)
	installed := os.Getenv("GRANARY_TEST_OLLAMA")
	if installed == "" {
		t.Skip("GRANARY_TEST_OLLAMA is not set")
	}

	home, address := t.TempDir(), porttest.Addr(t)
	command := func(args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(installed, "bin", "ollama"), args...)
		cmd.Dir = home
		cmd.Env = []string{"HOME=" + home, "OLLAMA_HOST=" + address, "OLLAMA_NO_CLOUD=1"}
		return cmd
	}

	url, log = "http://"+address, filepath.Join(home, "log")
	server, err := childproc.Start(command("serve"), log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Stop(context.Background(), os.Interrupt, time.Minute) }) // which ends its runner too
	if err := server.Await(t.Context(), time.Minute, childproc.RespondsOK(url)); err != nil {
		t.Fatal(err)
	}

	// One thread is faster than several that wait for each other on a busy machine. With its one layer, the model
	// repeats the last token of the prompt, so that must be a word.
	modelfile := "FROM " + filepath.Join(installed, "model") + "\nPARAMETER num_thread 1\n" +
		`TEMPLATE "{{ .System }} {{ .Prompt }} Answer"`
	if err := os.WriteFile(filepath.Join(home, "Modelfile"), []byte(modelfile), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := command("create", "small").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return url, log
}

func TestL3_RealOllamaNeverTruncatesAPrompt(t *testing.T) {
	const defaultWindow = 4096
	url, log := startOllama(t)
	w := ollamaWriter(t, url, func(c *llm.Config) {
		c.MaxPrompt, c.MaxTokens = 11<<10, 8
		c.Temperature = new(0.0)
		c.Timeout, c.IdleTimeout = time.Hour, time.Hour
	})

	// The numbers exceed the model's largest window, and half of them still exceed Ollama's default one.
	for _, text := range []string{numberText, chineseText} {
		q := fullQuestion(text)
		q.Usage = &llm.Usage{}
		got, end, err := write(t.Context(), w, q)
		t.Logf("%q, %+v, %+v", got, end, q.Usage)

		if err != nil || q.Usage.Estimated || q.Usage.Input <= defaultWindow {
			t.Errorf("%q: want a prompt above the default window; error: %v", text, err)
		}
		if text == numberText && !end.Fallback.Partial {
			t.Error("the answer does not say that its prompt was shortened")
		}
	}

	if window := loadedWindow(t, url); window <= defaultWindow {
		t.Errorf("the model is loaded with a window of %d tokens", window)
	}
	if logged, _ := os.ReadFile(log); strings.Contains(string(logged), "truncating") {
		t.Errorf("Ollama has logged:\n%s", logged)
	}
}

// loadedWindow asks Ollama for the window of its only model.
func loadedWindow(t *testing.T, url string) int {
	client := service.Client{}.Open()
	defer client.Close()

	var loaded struct {
		Models []struct {
			Window int `json:"context_length"`
		}
	}
	data, err := client.Get(t.Context(), url+"/api/ps", time.Minute, 1<<20)
	if err != nil || json.Unmarshal(data, &loaded) != nil || len(loaded.Models) != 1 {
		t.Fatalf("loaded models: %s, %v", data, err)
	}
	return loaded.Models[0].Window
}
