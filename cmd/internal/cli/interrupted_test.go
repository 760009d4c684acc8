package cli

import (
	"testing"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// C4: an interrupted command reports which documents are still being processed, and which were not uploaded.
func TestInterruptedAddSaysWhatGoesOn(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a.md", "b.md", "c.md", "d.md"} {
		write(t, dir, name, name)
	}
	f := &fake{
		watch: watchOf(),
		upload: func(s *granaryv1.DocumentSpec, data []byte) (*granaryv1.UploadDocumentResponse, error) {
			res, err := accept(nil)(s, data)
			if s.GetDisplayName() == "a.md" {
				res.GetDocument().State = ready
			}
			return res, err
		},
	}
	server := f.serve(t, false)
	r := granary(
		t,
		server,
		testEnv{stopAt: "added        b.md"},
		"doc",
		"add",
		"handbook",
		dir,
		"--wait",
		"--concurrency",
		"1",
	)
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "granary: interrupted\n",
		"the server continues to process 1 document; check progress with: granary doc list handbook\n",
		"2 sources not added; run the same command again to resume\n")
	r = granary(t, server, testEnv{stopAt: "added        d.md"}, "doc", "add", "handbook", dir, "--concurrency", "1")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "the server continues to process 4 documents;")
}
