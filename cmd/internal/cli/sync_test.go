package cli

import (
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A dry run exits with 1 for a source that the real run would not send, and still plans the others.
func TestDryRunFailsWhenASourceFails(t *testing.T) {
	dir, large := t.TempDir(), t.TempDir()
	write(t, dir, "a.md", "alpha")
	write(t, large, "large.md", "")
	if err := os.Truncate(filepath.Join(large, "large.md"), maxUpload+1); err != nil {
		t.Fatal(err)
	}
	f := &fake{answer: script}
	url := f.serve(t, false)
	for _, command := range [][]string{{"doc", "add"}, {"sync"}} {
		wantCode(t, granary(t, url, world{}, append(command, "handbook", "--dry-run", dir)...), ExitOK)
		for source, want := range map[string]string{
			filepath.Join(dir, "missing.md"): "missing.md",
			filepath.Join(dir, "*.pdf"):      "no files match",
			large:                            "UPLOAD_TOO_LARGE",
		} {
			r := granary(t, url, world{}, append(command, "handbook", "--dry-run", dir, source)...)
			wantCode(t, r, ExitFailed)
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
	r := granary(t, f.serve(t, false), world{stdin: "text"}, "doc", "add", "nope", "-", "--dry-run")
	wantCode(t, r, ExitFailed)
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
				origin := placeOf(folder, "").origin(name)
				f.synced = append(f.synced, &granaryv1.Document{Name: "knowledgeBases/handbook/documents/" + hash(origin), Origin: origin, SizeBytes: 99})
			}
		}
		url := f.serve(t, false)
		wantCode(t, granary(t, url, world{}, "sync", "handbook", dir, intact, "--dry-run", "--force"), ExitOK)
		r := granary(t, url, world{}, "sync", "handbook", dir, intact, "--dry-run")
		if want == "" {
			wantCode(t, r, ExitOK)
			continue
		}
		wantCode(t, r, ExitFailed)
		wantContains(t, r.stderr, want, "--force")
	}
}

// K2: a renamed file keeps its document, and so its access rule, even if it must be uploaded again.
func TestARenamedFileKeepsItsDocumentWhenUploaded_K2(t *testing.T) {
	for name, c := range map[string]struct {
		again         bool
		state         granaryv1.DocumentState
		before, after string // display names
	}{
		"--type":      {true, queued, "a.md", "b.md"},
		"chosen name": {true, queued, "Pay.md", "Pay.md"},
		"failed":      {false, granaryv1.DocumentState_DOCUMENT_STATE_FAILED, "a.md", "b.md"},
	} {
		d := &granaryv1.Document{Origin: "file:///a.md", DisplayName: c.before, Sha256: "sum", State: c.state}
		p := planner{again: c.again, lost: map[string][]*granaryv1.Document{"sum": {d}}}
		s := p.step(source{name: "b.md", from: "file:///b.md", hash: "sum"})
		if s.doc != d || s.was != d.GetOrigin() || !s.send || s.name != c.after {
			t.Errorf("%s: %+v", name, s)
		}
	}
}
