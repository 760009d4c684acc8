package containers

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// load is the light load of applications that never retry. Each adds documents and searches.
type load struct {
	r          *reader
	url, token string
	stop       func()

	mu       sync.Mutex
	requests int
	slowest  time.Duration
	failures []failure
	written  []string           // the ids of the documents that the server has acknowledged
	begun    map[bool]time.Time // when each client began the last request that has ended
}

type failure struct {
	reusesConnection bool
	text             string
}

// startLoad needs the knowledge base "handbook".
func (r *reader) startLoad(url, tokenFile string) *load {
	l := &load{r: r, url: url, token: strings.TrimSpace(r.run("cat " + tokenFile)), begun: map[bool]time.Time{}}
	ctx, cancel := context.WithCancel(r.Context())
	var clients sync.WaitGroup
	l.stop = func() { cancel(); clients.Wait() }
	r.Cleanup(l.stop)

	// A Service balances connections, so a kept one stays with a pod that stops, and a new one may reach one that starts.
	for _, reusesConnection := range []bool{true, false} {
		clients.Go(func() { l.runClient(ctx, reusesConnection) })
	}
	return l
}

func (l *load) runClient(ctx context.Context, reusesConnection bool) {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: !reusesConnection}, Timeout: time.Minute}
	defer client.CloseIdleConnections()

	for i := 0; ctx.Err() == nil; i++ {
		id := ""
		method, body := "SearchService/Search", fmt.Sprintf(`{"knowledgeBase":"handbook","query":"vacation %d"}`, i)
		if i%8 == 0 {
			id = fmt.Sprint("note-", time.Now().UnixNano())
			method = "DocumentService/CreateDocument"
			body = fmt.Sprintf(`{"spec":{"knowledgeBase":"handbook","documentId":%q},"text":"Memo %d."}`, id, i)
		}

		start := time.Now()
		err := l.call(context.WithoutCancel(ctx), client, method, body)
		took := time.Since(start)

		l.mu.Lock()
		l.requests++
		l.begun[reusesConnection] = start
		l.slowest = max(l.slowest, took)
		if err != nil {
			text := fmt.Sprintf("%s %s after %v: %v", start.Format("15:04:05.000"), method, took, err)
			l.failures = append(l.failures, failure{reusesConnection, text})
		} else if id != "" {
			l.written = append(l.written, id)
		}
		l.mu.Unlock()

		time.Sleep(200 * time.Millisecond)
	}
}

func (l *load) call(ctx context.Context, client *http.Client, method, body string) error {
	// net/http cannot rewind this body, so it does not retry by itself either.
	once := io.NopCloser(strings.NewReader(body))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, l.url+"/granary.v1."+method, once)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+l.token)
	request.Header.Set("Content-Type", "application/json")

	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()

	text, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s: %.300s", response.Status, text)
	case strings.HasSuffix(method, "Search") && !strings.Contains(string(text), "vacation.md"):
		return fmt.Errorf("vacation.md is not among the hits: %.300s", text)
	}
	return nil
}

// during runs a step, logs its requests, and returns those that failed.
func (l *load) during(name string, step func()) []failure {
	l.r.Helper()
	start := time.Now()
	step()
	l.awaitRequestsAfter(time.Now())

	l.mu.Lock()
	defer l.mu.Unlock()
	l.r.Logf("%s: %v, %d of %d requests failed, the slowest took %v",
		name, time.Since(start).Round(time.Second), len(l.failures), l.requests, l.slowest.Round(time.Millisecond))

	failures := l.failures
	l.requests, l.slowest, l.failures = 0, 0, nil
	return failures
}

// awaitRequestsAfter makes a request that a step has held up count for that step. The clients' timeout bounds the wait.
func (l *load) awaitRequestsAfter(end time.Time) {
	for {
		l.mu.Lock()
		done := l.begun[true].After(end) && l.begun[false].After(end)
		l.mu.Unlock()
		if done {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// planned runs a step that must fail no request.
func (l *load) planned(name string, step func()) {
	l.r.Helper()
	l.report(name, l.during(name, step))
}

// plannedWithOldGateways is for a step that stops gateways of 0.8.0, which cut off the connections that clients keep.
func (l *load) plannedWithOldGateways(name string, step func()) {
	l.r.Helper()
	l.report(name, slices.DeleteFunc(l.during(name, step), func(f failure) bool {
		return f.reusesConnection && !strings.Contains(f.text, `"code"`)
	}))
}

func (l *load) report(name string, failures []failure) {
	l.r.Helper()
	for _, f := range failures[:min(len(failures), 10)] {
		l.r.Errorf("%s: %s", name, f.text)
	}
}

// acknowledged returns the ids of the documents so far.
func (l *load) acknowledged() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.written)
}

// expectDocuments fails for each document that the knowledge base lacks.
func (r *reader) expectDocuments(ids []string) {
	r.Helper()
	listed := r.run("granary doc list handbook --json")
	missing := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return strings.Contains(listed, id) })
	if len(ids) == 0 || len(missing) > 0 {
		r.Errorf("of %d acknowledged documents, these are missing: %q", len(ids), missing)
	}
	r.Logf("%d of %d acknowledged documents are there", len(ids)-len(missing), len(ids))
}
