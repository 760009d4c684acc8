package cli

import (
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/client/sources"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/internal/domain/settings"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A dry run exits with 1 for a source that the real run would not send, and still plans the others.
func TestDryRunFailsWhenASourceFails(t *testing.T) {
	dir, large := t.TempDir(), t.TempDir()
	write(t, dir, "a.md", "alpha")
	write(t, large, "large.md", "")
	if err := os.Truncate(filepath.Join(large, "large.md"), settings.MaxFileBytes+1); err != nil {
		t.Fatal(err)
	}
	f := &fake{answer: script}
	url := f.serve(t, false)
	for _, command := range [][]string{{"doc", "add"}, {"sync"}} {
		wantCode(t, granary(t, url, testEnv{}, append(command, "handbook", "--dry-run", dir)...), cmdutil.ExitOK)
		for source, want := range map[string]string{
			filepath.Join(dir, "missing.md"): "missing.md",
			filepath.Join(dir, "*.pdf"):      "no files match",
			large:                            "UPLOAD_TOO_LARGE",
		} {
			r := granary(t, url, testEnv{}, append(command, "handbook", "--dry-run", dir, source)...)
			wantCode(t, r, cmdutil.ExitFailed)
			wantContains(t, r.stdout, "a.md")
			wantContains(t, r.stderr, want, "1 of 2 sources cannot be added")
		}
	}
	if n := len(got[*granaryv1.UploadDocumentRequest](f)); n > 0 {
		t.Errorf("dry runs uploaded %d documents", n)
	}
}

// Standard input and URLs need no lookup to be planned, but the dry run still checks the server.
func TestDryRunFailsWhenTheServerRejectsIt(t *testing.T) {
	f := &fake{answer: func(proto.Message) (proto.Message, error) {
		return nil, rpcError(t, connect.CodeNotFound, "KNOWLEDGE_BASE_NOT_FOUND", "no such knowledge base", 0)
	}}
	r := granary(t, f.serve(t, false), testEnv{stdin: "text"}, "doc", "add", "nope", "-", "--dry-run")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "KNOWLEDGE_BASE_NOT_FOUND")
}

// K2: a sync that would delete or blank most of one folder needs --force, even beside an intact folder.
func TestSyncStopsBeforeLosingMostOfAFolder_K2(t *testing.T) {
	for want, files := range map[string]map[string]string{
		"delete 3 of 4 documents":          {"a.md": "alpha"},
		"delete or blank 3 of 4 documents": {"a.md": "alpha", "b.md": "", "c.md": ""},
		"":                                 {"a.md": "alpha", "b.md": "beta"},
	} {
		dir, intact := t.TempDir(), t.TempDir()
		for name, text := range files {
			write(t, dir, name, text)
		}
		f := &fake{answer: script}
		for _, name := range []string{"a.md", "b.md", "c.md", "d.md"} {
			write(t, intact, name, "text")
			for _, folder := range []string{dir, intact} {
				resolved, err := filepath.EvalSymlinks(folder)
				if err != nil {
					t.Fatal(err)
				}
				origin := sources.Origin(filepath.Join(resolved, name))
				f.synced = append(f.synced, &granaryv1.Document{
					Name:      "knowledgeBases/handbook/documents/" + hash(origin),
					Origin:    origin,
					SizeBytes: 99,
				})
			}
		}
		url := f.serve(t, false)
		wantCode(t, granary(t, url, testEnv{}, "sync", "handbook", dir, intact, "--dry-run", "--force"), cmdutil.ExitOK)
		r := granary(t, url, testEnv{}, "sync", "handbook", dir, intact, "--dry-run")
		if want == "" {
			wantCode(t, r, cmdutil.ExitOK)
			continue
		}
		wantCode(t, r, cmdutil.ExitFailed)
		wantContains(t, r.stderr, want, "--force")
	}
}
