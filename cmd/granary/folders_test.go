//go:build unix

package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/testkit/testsize"
)

// K1, K2: after any changes to a folder, adding it gives each file its own up-to-date document, and syncing it
// also removes all others, even after an interrupted sync. The documents of other folders are not affected.
func TestFoldersAndKnowledgeBaseAgree_K1_K2(t *testing.T) {
	data := t.TempDir()
	s := serve(t, currentVersion, filepath.Join(data, "dev-key"), "--dev", "--data", data, "--tier", "unlimited")
	for seed := range testsize.Of(4, 1) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			f := &folders{
				t:    t,
				s:    s,
				kb:   fmt.Sprint("kb-", seed),
				root: t.TempDir(),
				r:    rand.New(rand.NewPCG(uint64(seed), 0)),
			}
			s.run("dev", "kb", "create", f.kb)
			for range 25 {
				for range f.r.IntN(6) {
					f.change()
				}
				f.compare()
			}
		})
	}
}

// folders are two folders whose files are drawn from a few names and texts, so that many are identical.
type folders struct {
	t    *testing.T
	s    *server
	kb   string
	root string
	r    *rand.Rand
}

func (f *folders) some(of ...string) string { return of[f.r.IntN(len(of))] }

func (f *folders) path() string {
	return filepath.Join(f.root, f.some("one", "two"), f.some("", "sub",
		"ü b"), f.some("a.md", "b.md", "c d.txt", "README.md"))
}

// change writes, removes or renames a file.
func (f *folders) change() {
	path := f.path()
	check(f.t, os.MkdirAll(filepath.Dir(path), 0o755))
	switch f.r.IntN(5) {
	case 0:
		_ = os.Remove(path)
	case 1, 2:
		if to := f.path(); to != path {
			check(f.t, os.MkdirAll(filepath.Dir(to), 0o755))
			_ = os.Rename(path, to)
		}
	default:
		check(f.t, os.WriteFile(path, []byte("The cellar is "+f.some("dry", "wet", "locked", "full")+"."), 0o600))
	}
}

// compare adds or syncs one folder, and compares the documents with the files.
func (f *folders) compare() {
	f.t.Helper()
	name := f.some("one", "two")
	folder := filepath.Join(f.root, name)
	check(f.t, os.MkdirAll(folder, 0o755))
	files, before := f.files(folder), f.documents()
	command := []string{"doc", "add", f.kb, folder}
	switch f.r.IntN(3) {
	case 0:
		if len(files) == 0 {
			return // there is nothing to add
		}
	case 1:
		f.interruptSync(folder)
		fallthrough
	default:
		command = []string{"sync", f.kb, folder, "--force"}
	}
	f.s.run("dev", command...)
	after := f.documents()
	for path, want := range files {
		if after[path] != want {
			f.t.Fatalf("%v: %s has the document %+v, want %+v", command, path, after[path], want)
		}
	}
	for path, got := range after {
		_, there := files[path]
		switch inside := strings.HasPrefix(path, folder+"/"); {
		case !inside && got != before[path]:
			f.t.Fatalf("%v changed the document of %s in another folder: %+v, want %+v",
				command, path, got, before[path])
		case inside && !there && (command[0] == "sync" || got != before[path]):
			f.t.Fatalf("%v left a document %+v of %s, which is gone", command, got, path)
		}
	}
	for path := range before {
		if _, there := after[path]; !there && !strings.HasPrefix(path, folder+"/") {
			f.t.Fatalf("%v: the document of %s in another folder is gone", command, path)
		}
	}
}

// interruptSync starts a sync and interrupts it at a random moment.
func (f *folders) interruptSync(folder string) {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Duration(f.r.IntN(20))*time.Millisecond)
	defer cancel()
	var out strings.Builder
	f.s.program(ctx, f.s.env("dev"), nil, &out, &out, "sync", f.kb, folder, "--force")
}

// text holds the fields by which a document is compared with its file.
type text struct{ name, sha256 string }

// files returns the files of a folder, by path.
func (f *folders) files(folder string) map[string]text {
	all := map[string]text{}
	check(f.t, filepath.WalkDir(folder, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		sum := sha256.Sum256(data)
		rel, _ := filepath.Rel(folder, path)
		all[path] = text{rel, hex.EncodeToString(sum[:])}
		return err
	}))
	return all
}

// documents returns the documents of the knowledge base, by the path of their origin.
func (f *folders) documents() map[string]text {
	f.t.Helper()
	var list struct {
		Documents []struct{ Name, DisplayName, Sha256, Origin string }
	}
	check(f.t, json.Unmarshal([]byte(f.s.run("dev", "doc", "list", f.kb, "--json")), &list))
	all := map[string]text{}
	for _, d := range list.Documents {
		path := strings.ReplaceAll(strings.TrimPrefix(d.Origin, "file://"), "%20", " ")
		if _, twice := all[path]; twice {
			f.t.Fatalf("two documents come from %s: %v", path, slices.Sorted(maps.Keys(all)))
		}
		all[path] = text{d.DisplayName, d.Sha256}
	}
	return all
}
