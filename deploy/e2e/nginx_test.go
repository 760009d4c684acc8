package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	byteorder "encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	goclient "granary.dev/granary/client"
	"granary.dev/granary/client/bodylimit"
	"granary.dev/granary/internal/llm/llmtest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// behindDefaultNginx returns the user with an nginx in front of their server that has nothing but proxy_pass.
func behindDefaultNginx(t *testing.T, u user) user {
	t.Helper()
	addr := freePort(t)
	startNginx(t, addr, fmt.Sprintf("server { listen %s; location / { proxy_pass http://%s; } }", addr, u.server.addr))

	proxied := *u.server
	proxied.addr = addr
	u.server = &proxied
	return u
}

// O5: with nginx's defaults, the start of each response arrives while the server is still producing the rest.
func TestStreamsFlowThroughNginx_O5(t *testing.T) {
	runInParallel(t)
	findNginx(t)

	// The LLM never finishes, so a proxy that waits for the end of a response passes nothing on.
	llm := llmtest.Start(t, "")
	llm.SetHandler(func(w http.ResponseWriter, r *http.Request, _ llmtest.Request) {
		llmtest.Begin(w)
		llmtest.Piece(w, "It lasts a whole season [1]. And ")
		<-r.Context().Done()
	})

	u := behindDefaultNginx(t, newUser(t, "--allow-loopback"))
	u.run(0, llmtest.Key, "llm", "set", "--url", llm.URL, "--model", "small", "--api-key-file", "-")
	u.run(0, "", "kb", "create", "handbook")
	u.run(0, "", "doc", "add", "handbook", "docs/leave.md", "--wait")

	const (
		question = `"How long is parental leave?"`
		ask      = `{"knowledgeBase": "handbook", "question": ` + question + `}`
		plain    = "application/json"
	)
	framed := string(byteorder.BigEndian.AppendUint32([]byte{0}, uint32(len(ask)))) + ask
	for _, route := range []struct{ path, contentType, body, want string }{
		{"/granary.v1.AskService/Ask", "application/connect+json", framed, "whole season"},
		{"/granary.v1.AskService/Ask", "application/grpc-web+json", framed, "whole season"},
		{"/granary.v1.AskService/Ask", plain, ask, "whole season"},
		{"/granary.v1.EventService/WatchEvents", plain, `{"knowledgeBase": "handbook"}`, "resumeToken"},
		{"/v1/responses", plain, `{"model": "handbook", "stream": true, "input": ` + question + `}`, "whole season"},
		{
			"/v1/chat/completions", plain,
			`{"model": "handbook", "stream": true, "messages": [{"role": "user", "content": ` + question + `}]}`,
			"whole season",
		},
		{
			"/mcp/handbook", plain,
			`{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "search", "arguments": {"query": "leave"}}}`,
			"twelve weeks",
		},
	} {
		if got := readUntil(
			t,
			u.server,
			route.path,
			route.contentType,
			route.body,
			route.want,
		); !strings.Contains(
			got,
			route.want,
		) {
			t.Errorf("%s as %s: %q did not arrive in %q", route.path, route.contentType, route.want, got)
		}
	}
}

// readUntil posts a request, and reads its response until it has a text, ends, or stalls.
func readUntil(t *testing.T, s *server, path, contentType, body, text string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second) // below the timeouts that would end the response
	defer cancel()

	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+s.addr+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", contentType)
	request.Header.Set("Accept-Encoding", "identity")
	response, err := bearer(s.token()).RoundTrip(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()

	var got []byte
	for part := make([]byte, 4096); err == nil && !bytes.Contains(got, []byte(text)); {
		var n int
		n, err = response.Body.Read(part)
		got = append(got, part[:n]...)
	}
	return string(got)
}

// O5: nginx rejects requests above 1 MB. The CLI and the Go client split what they can, and otherwise name the proxy.
func TestUploadsAdaptToTheBodyLimitOfNginx_O5(t *testing.T) {
	runInParallel(t)
	findNginx(t)
	u := behindDefaultNginx(t, newUser(t))
	write := func(name string, content []byte) string {
		path := filepath.Join(u.dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}

	// Spaces make the documents large without making them costly to index. The numbers reveal a misplaced part.
	padded := func(kilobytes int) (text []byte) {
		for i := range kilobytes / 20 {
			text = fmt.Appendf(text, "%s %d%20000s", rand.Text(), i, "")
		}
		return text
	}
	large := padded(2500)
	write("large.txt", large)
	var rows []byte
	var records []*granaryv1.Record
	for i := range 40 {
		write(fmt.Sprintf("folder/%d.txt", i), padded(40))
		rows = fmt.Appendf(rows, "{\"id\": \"r%d\", \"text\": \"%s.\"}\n", i, padded(40))
		records = append(records, &granaryv1.Record{DocumentId: fmt.Sprint("r", i), Text: string(padded(40))})
	}
	write("rows.jsonl", rows)
	noise := make([]byte, 2<<20)
	_, _ = rand.Read(noise) // never fails
	write("noise.bin", noise)
	hash := fmt.Sprintf("%x", sha256.Sum256(large))

	u.run(0, "", "kb", "create", "cli")
	u.wants(u.run(0, "", "doc", "add", "cli", "large.txt", "--id", "large", "--json").out, hash)
	download := readUntil(t, u.server, "/granary.v1.DocumentService/DownloadDocument", "application/json",
		`{"name": "knowledgeBases/cli/documents/large"}`, "its end")
	if got := joinData(t, download); !bytes.Equal(got, large) {
		t.Errorf("the download has %d bytes, and differs from the %d that were uploaded", len(got), len(large))
	}

	added := u.run(0, "", "doc", "add", "cli", "folder")
	u.wants(added.out+added.errOut, "40 added")
	imported := u.run(0, "", "doc", "import", "cli", "rows.jsonl")
	u.wants(imported.out+imported.errOut, "40 created")
	refused := u.run(1, "", "file", "add", "noise.bin")
	u.wants(refused.out+refused.errOut, bodylimit.Reason, "proxy", "client_max_body_size")

	c, err := goclient.New("http://"+u.server.addr, goclient.Token(u.server.token()))
	if err != nil {
		t.Fatal(err)
	}
	kb, err := c.CreateKB(t.Context(), "library")
	if err != nil {
		t.Fatal(err)
	}
	if d, err := kb.AddContent(t.Context(), "large.txt", bytes.NewReader(large)); err != nil || d.GetSha256() != hash {
		t.Errorf("a large document: %v, %v", d, err)
	}
	if all, err := kb.Add(t.Context(), filepath.Join(u.dir, "folder")); err != nil || len(all) != 40 {
		t.Errorf("a folder: %d documents, %v", len(all), err)
	}

	const invalid = 7 // its result shows that the order is kept
	records[invalid].DocumentId = ""
	results, err := kb.Upsert(t.Context(), "", records...)
	if err != nil || len(results) != len(records) {
		t.Fatalf("records: %d results, %v", len(results), err)
	}
	for i, result := range results {
		if hasFailed := result.GetReason() != ""; hasFailed != (i == invalid) {
			t.Errorf("result %d is %v", i, result)
		}
	}
	_, err = kb.Upsert(t.Context(), "", &granaryv1.Record{DocumentId: "huge", Text: string(large)})
	if goclient.Reason(err) != bodylimit.Reason {
		t.Errorf("a record that cannot be split: %v", err)
	}
}

// joinData returns the bytes in the JSON lines of a download.
func joinData(t *testing.T, lines string) (data []byte) {
	t.Helper()
	for line := range strings.Lines(lines) {
		var message struct{ Data []byte }
		if err := json.Unmarshal([]byte(line), &message); err != nil {
			t.Fatal(err)
		}
		data = append(data, message.Data...)
	}
	return data
}
