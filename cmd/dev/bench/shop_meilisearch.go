package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"granary.dev/granary/internal/testkit/childproc"
	"granary.dev/granary/internal/testkit/porttest"
)

// meilisearch runs the peer on loopback, without analytics. Like Granary, it checks a key on each request.
type meilisearch struct {
	program, dir string
	version      string   // known once it has started
	fields       []string // of hits; nil: all, with highlights

	port    *porttest.Reservation
	process *childproc.Process // nil: not running
}

const meilisearchKey = "the-master-key-of-a-benchmark"

func newMeilisearch(e *env, program string) *meilisearch {
	m := &meilisearch{program: program, dir: filepath.Join(e.dir, "meilisearch")}
	e.onExit(func() error {
		m.stop()
		m.port.Release()
		return nil
	})
	return m
}

func (m *meilisearch) start(ctx context.Context) (err error) {
	if m.port, err = porttest.Reserve(ctx, 1); err != nil {
		return err
	}
	if err := os.Mkdir(m.dir, 0o700); err != nil {
		return err
	}

	program, err := exec.LookPath(m.program)
	if err == nil {
		program, err = filepath.Abs(program)
	}
	if err != nil {
		return err
	}

	cmd := exec.CommandContext(ctx, program, "--no-analytics", "--env", "production", "--log-level", "ERROR",
		"--http-addr", m.port.Addr(), "--master-key", meilisearchKey)
	cmd.Dir = m.dir // it keeps its files in the working directory
	if m.process, err = childproc.Start(cmd, m.dir+".log"); err != nil {
		return err
	}
	if err := m.process.Await(ctx, startTime, childproc.RespondsOK("http://"+m.port.Addr()+"/health")); err != nil {
		return err
	}

	var version struct{ PkgVersion string }
	if err := m.send(ctx, http.MethodGet, "/version", "", nil, &version); err != nil {
		return err
	}
	m.version = version.PkgVersion
	return m.configure(ctx)
}

// configure precedes the import, which would otherwise be indexed twice. It names only the fields that the
// requests use, as a shop would, whereas Granary can filter and sort by all.
func (m *meilisearch) configure(ctx context.Context) error {
	var task meilisearchTask
	err := m.call(ctx, http.MethodPatch, "/indexes/products/settings", map[string]any{
		"filterableAttributes": append([]string{"price"}, shopFacets...),
		"sortableAttributes":   []string{"price"},
		"rankingRules":         []string{"sort", "words", "typo", "proximity", "attribute", "exactness"},
		"pagination":           map[string]any{"maxTotalHits": 1 << 30}, // the total is otherwise cut at 1,000
		"faceting": map[string]any{
			"maxValuesPerFacet": facetValues,
			"sortFacetValuesBy": map[string]string{"*": "count"},
		},
	}, &task)
	if err != nil {
		return err
	}
	return m.await(ctx, task)
}

func (m *meilisearch) stop() {
	if m.process != nil {
		m.process.Kill()
		m.process = nil
	}
}

func (m *meilisearch) cpu() (time.Duration, error) { return cpuOfProcess(m.process.PID()) }

func (m *meilisearch) call(ctx context.Context, method, path string, req, res any) error {
	body, err := json.Marshal(req)
	if err != nil {
		return err
	}
	return m.send(ctx, method, path, "application/json", body, res)
}

func (m *meilisearch) send(ctx context.Context, method, path, contentType string, body []byte, res any) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+m.port.Addr()+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+meilisearchKey)
	req.Header.Set("Content-Type", contentType)

	response, err := transport.RoundTrip(req) //nolint:bodyclose // readResponse closes it
	if err != nil {
		return err
	}
	if response.StatusCode == http.StatusAccepted {
		response.StatusCode = http.StatusOK
	}

	var answer bytes.Buffer
	if err := readResponse(response, &answer); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return json.Unmarshal(answer.Bytes(), res)
}

// meilisearchTask is the response to a write, which is applied in the background.
type meilisearchTask struct{ TaskUID int }

func (m *meilisearch) await(ctx context.Context, task meilisearchTask) error {
	return poll(ctx, importPoll, func() (bool, error) {
		var state struct {
			Status string
			Error  *struct{ Message string }
		}
		err := m.send(ctx, http.MethodGet, fmt.Sprint("/tasks/", task.TaskUID), "", nil, &state)
		if state.Error != nil {
			return false, fmt.Errorf("task %d: %s", task.TaskUID, state.Error.Message)
		}
		return state.Status == "succeeded", err
	})
}

// importFile sends all products in one request, which is the cheapest way for Meilisearch.
func (m *meilisearch) importFile(ctx context.Context, path string, _ int) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	var task meilisearchTask
	err = m.send(ctx, http.MethodPost, "/indexes/products/documents?primaryKey=id", "application/x-ndjson", data, &task)
	if err != nil {
		return err
	}
	return m.await(ctx, task)
}

type meilisearchResults struct {
	Hits      []json.RawMessage
	TotalHits int
}

func (m *meilisearch) search(ctx context.Context, req map[string]any) (res meilisearchResults, err error) {
	if m.fields != nil {
		req["attributesToRetrieve"] = m.fields
	} else {
		req["attributesToHighlight"] = []string{"name", "description"}
	}
	err = m.call(ctx, http.MethodPost, "/indexes/products/search", req, &res)
	return res, err
}

func (m *meilisearch) typeAhead(ctx context.Context, typed string) (int, error) {
	res, err := m.search(ctx, map[string]any{"q": typed, "limit": keystrokeHits})
	return len(res.Hits), err
}

func (m *meilisearch) resultsPage(ctx context.Context, p pageRequest) (int, error) {
	req := map[string]any{
		"filter":           fmt.Sprintf("price < %d", p.maxPrice),
		"matchingStrategy": "all",
		"hitsPerPage":      pageHits, // asks for an exact total
		"facets":           shopFacets,
	}
	if p.query != "" {
		req["q"] = p.query + " " // the last word is complete, and not a prefix
	}
	if p.sortsPrice {
		req["sort"] = []string{"price:asc"}
	}

	res, err := m.search(ctx, req)
	return res.TotalHits, err
}
