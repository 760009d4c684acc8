package node_test

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestWrongSettingsOfOCRAreNamed_K4(t *testing.T) {
	for setting, c := range map[string]node.OCRConfig{
		"ocr.provider":     {Provider: "eyes"},
		"ocr.url":          {Provider: "service"},
		"ocr.languages":    {Languages: []string{"eng+deu"}},
		"ocr.api_key_file": {URL: "https://ocr.example", APIKeyFile: t.TempDir()},
	} {
		if _, err := (node.Config{Dev: true, OCR: c}).Complete(); err == nil ||
			!strings.Contains(err.Error(), setting) {
			t.Errorf("%s: %v", setting, err)
		}
	}
}

func TestOCRIsPaidForOnceAlsoOnAWorker_K10(t *testing.T) {
	var calls atomic.Int64
	ocr := withOCRService(t, func(w http.ResponseWriter, _ *http.Request) {
		calls.Add(1)
		_, _ = io.WriteString(w, `{"text": "A scanned delivery note."}`)
	})
	c := nodetest.StartCluster(t, pg.Database(t), 1, ocr)
	host := c.Nodes[0]
	addWorker(t, c)

	host.CreateKB(t, "scans")
	name := uploadBytes(t, host, "scans", "note", []byte(parsetest.MakePNG(t, 1200, 1200)))
	host.Settle(t, name)

	reprocess := func(with string, wantCalls int64) {
		t.Helper()
		req := &granaryv1.ReprocessDocumentRequest{Name: name}
		if _, err := host.Documents.ReprocessDocument(t.Context(), req); err != nil {
			t.Fatal(err)
		}
		host.Settle(t, name)

		res, err := host.Documents.GetDocumentText(t.Context(), &granaryv1.GetDocumentTextRequest{Name: name})
		if !strings.Contains(res.GetText(), "delivery") || calls.Load() != wantCalls {
			t.Errorf("with %s: %v after %d calls, %v", with, res, calls.Load(), err)
		}
	}
	replaceHost := func(edit func(*node.Config)) {
		host.Stop()
		host = c.Add(edit)
		c.Settle(host)
	}

	reprocess("the same engine", 1)
	replaceHost(func(cfg *node.Config) { cfg.OCR = node.OCRConfig{Provider: "none"} })
	reprocess("no engine", 1)
	replaceHost(func(cfg *node.Config) { cfg.OCR.Languages = []string{"deu"} })
	reprocess("another language", 2)
}
