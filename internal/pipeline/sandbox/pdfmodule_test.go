package sandbox

import (
	"bytes"
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
	"granary.dev/granary/internal/testkit/testsize"
)

const mailWithPDF = "From: a@example.com\nSubject: Silo\nMIME-Version: 1.0\n" +
	"Content-Type: multipart/mixed; boundary=b\n\n--b\nContent-Type: text/plain\n\nSee the file.\n" +
	"--b\nContent-Type: application/pdf\nContent-Disposition: attachment; filename=a.pdf\n\n" + tinyPDF + "\n--b--\n"

func TestAJobThatWaitsForThePDFModuleLeavesItsWorkerToOthers_B6(t *testing.T) {
	dir, module := t.TempDir(), NewPDFModule()
	module.begin.Do(func() {}) // as if another pool were compiling
	p := newPool(t, "parse-worker", Config{Size: 1, CacheDir: dir, PDFModule: module})

	for name, source := range map[string]string{"a.pdf": tinyPDF, "a.eml": mailWithPDF} {
		ctx, cancel := context.WithCancel(t.Context())
		r := Request{Name: name, Data: strings.NewReader(source), Size: int64(len(source))}
		r.Yield = func(wait func() error) error {
			wantText(t, p, "b.md", "The same tenant's next file")
			cancel()
			return wait()
		}

		if _, err := p.Parse(ctx, r); !errors.Is(err, context.Canceled) {
			t.Errorf("%s did not wait: %v", name, err)
		}
	}

	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("a job has compiled: %v, %v", files, err)
	}
}

func TestARenderingLoadsItsSourceOnceWhileItWaitsForThePDFModule(t *testing.T) {
	if testsize.Race {
		t.Skip("the race detector multiplies what the compiler takes; run it without")
	}
	p := newPool(t, "parse-worker", Config{Size: 1, CacheDir: parsetest.CacheDir(), PDFModule: NewPDFModule()})

	loads, unloads := 0, 0
	load := func(r *Request) (func(), error) {
		loads++
		r.Data, r.Size = bytes.NewReader([]byte(tinyPDF)), int64(len(tinyPDF))
		return func() { unloads++ }, nil
	}

	out, err := p.Render(t.Context(), Request{Load: load}, []pipeline.ImageRequest{{Page: 1}})
	if err != nil || out[0].Err != nil || loads != 1 || unloads != 1 {
		t.Errorf("%v, %v after %d loads and %d unloads", out, err, loads, unloads)
	}
}
