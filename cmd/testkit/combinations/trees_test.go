package combinations

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"granary.dev/granary/cmd/internal/cli"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A tree on a disk is moved, copied and synced by an admin and an editor. Its model knows no paths: each restricted
// subfolder has one rule, wherever the tree is and whatever the subfolder is called (M10).

// tree is the model of the files on the disk.
type tree struct {
	*testEnv
	root    string
	roots   int                  // that it has had
	hr      string               // the present name of the restricted folder
	rules   map[string]*rule     // of "hr" and its subfolder "pay"
	files   map[string]*treeFile // by marker
	kept    map[string]policy    // by document: the rules that it has kept when it was moved
	hrPaths []string             // all that the folder has had
}

// treeFile is a file in one of the subfolders "open", "hr" and "pay".
type treeFile struct{ name, folder string }

func TestRulesFollowATreeInAnyOrder_M10_M7_INV17(t *testing.T) {
	if testing.Short() {
		t.Skip("starts whole nodes")
	}
	steps := []operation{
		{name: "move the tree", weight: 3},
		{name: "copy the tree", weight: 1},
		{name: "return to the first path", weight: 1},
		{name: "rename the folder", weight: 1},
		{name: "change a rule", weight: 3},
		{name: "add a file", weight: 2},
		{name: "restart", weight: 1},
	}

	for seed := 1; seed <= max(*seeds, testsize.Of(20, 2)); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			tr := newTree(newTestEnv(t, startServer(t, false, new(sync.Map)), seed, false))
			for range 20 {
				name := pickOperation(tr.random, steps).name
				tr.beginStep(name)
				tr.run(name)
				tr.checkReaders()
			}

			tr.beginStep("move a file out")
			tr.moveFileOut()
			tr.checkReaders()
		})
	}
}

func newTree(env *testEnv) *tree {
	tr := &tree{
		testEnv: env,
		root:    filepath.Join(cmdutil.RealPath(env.TempDir()), "0"),
		hr:      "hr",
		rules:   make(map[string]*rule),
		files:   make(map[string]*treeFile),
		kept:    make(map[string]policy),
	}

	tr.beginStep("create the tree")
	for _, folder := range []string{"open", "open", "open", "hr", "hr", "pay"} {
		tr.addFile(folder)
	}
	tr.setRule("hr")
	tr.setRule("pay")
	tr.sync("admin")
	return tr
}

func (tr *tree) dir(folder string) string {
	return filepath.Join(tr.root, map[string]string{"open": "open", "hr": tr.hr, "pay": tr.hr + "/pay"}[folder])
}

func (tr *tree) addFile(folder string) {
	t, name := tr.newText(), fmt.Sprint(len(tr.files), ".txt")
	tr.files[t.marker] = &treeFile{name, folder}
	tr.check(nil, os.MkdirAll(tr.dir(folder), 0o700))
	tr.check(nil, os.WriteFile(filepath.Join(tr.dir(folder), name), []byte(t.content()), 0o600))
}

func (tr *tree) setRule(folder string) {
	r := pick(tr.testEnv, inlineRules...)
	tr.note("%s: %v", folder, r)
	tr.rules[folder] = r
	tr.check(tr.admin.Rules.SetFolderAccess(tr.Context(), &granaryv1.SetFolderAccessRequest{
		KnowledgeBase: tr.kb,
		Folder:        tr.dir(folder),
		Change:        &granaryv1.SetFolderAccessRequest_Access{Access: r.proto()},
		KeepWhenMoved: new(true),
	}))
}

// rulesOf returns what the readers of a subfolder must all pass.
func (tr *tree) rulesOf(folder string) policy {
	return map[string]policy{"hr": {tr.rules["hr"]}, "pay": {tr.rules["hr"], tr.rules["pay"]}}[folder]
}

func (tr *tree) run(step string) {
	user, was := pick(tr.testEnv, "admin", "editor"), tr.root
	next := func(n int) string { return filepath.Join(filepath.Dir(was), fmt.Sprint(n)) }

	switch step {
	case "move the tree":
		tr.roots++
		tr.root = next(tr.roots)
		tr.check(nil, os.Rename(was, tr.root))
	case "copy the tree":
		tr.roots++
		tr.root = next(tr.roots)
		tr.check(nil, os.CopyFS(tr.root, os.DirFS(was)))
	case "return to the first path":
		if _, err := os.Stat(next(0)); err != nil {
			tr.root = next(0)
			tr.check(nil, os.Rename(was, tr.root))
		}
	case "rename the folder": // only its own files show that, so the caller must see them
		user = "admin"
		tr.sync(user)
		old := tr.dir("hr")
		tr.hr = fmt.Sprint("hr", len(tr.steps))
		tr.check(nil, os.Rename(old, tr.dir("hr")))
	case "change a rule":
		tr.setRule(pick(tr.testEnv, "hr", "pay"))
	case "add a file":
		tr.addFile(pick(tr.testEnv, "open", "hr", "pay"))
	case "restart":
		tr.restart()
	}
	tr.sync(user)
}

// moveFileOut takes a restricted file to the open folder. Its rules must stay with it.
func (tr *tree) moveFileOut() {
	tr.sync("admin")
	for _, marker := range slices.Sorted(maps.Keys(tr.files)) {
		if f := tr.files[marker]; f.folder == "pay" {
			moved := filepath.Join(tr.dir("open"), f.name)
			tr.check(nil, os.Rename(filepath.Join(tr.dir("pay"), f.name), moved))
			tr.kept["file://"+moved] = tr.rulesOf("pay")
			break
		}
	}
	tr.sync("admin")
}

// sync checks that exactly the files are refused whose folders the user may not read, and that the user is told nothing
// about other paths of those folders.
func (tr *tree) sync(user string) {
	tr.note("%s syncs %s", user, tr.root)
	who := tr.reader(user)
	settings := map[string]string{"GRANARY_SERVER": tr.server.URL, "GRANARY_TOKEN": who.token}

	var stdout, stderr strings.Builder
	root := cli.Root(cmdutil.Env{
		Stdout:     &stdout,
		Stderr:     &stderr,
		Getenv:     func(name string) string { return settings[name] },
		IsTerminal: func(any) bool { return false },
	})
	root.SetArgs([]string{"sync", tr.kb, tr.root, "--wait", "--force"})
	code, out := cli.Execute(tr.Context(), root), stdout.String()+stderr.String()

	refused := 0
	for _, f := range tr.files {
		if !tr.rulesOf(f.folder).must(who) {
			refused++
		}
	}
	if !strings.Contains(out, fmt.Sprintf(", %d failed", refused)) || (code == 0) != (refused == 0) {
		tr.Fatalf("exit code %d, and %d files should fail:\n%s", code, refused, out)
	}

	for _, hidden := range tr.hrPaths {
		if !tr.rulesOf("pay").must(who) && strings.Contains(out, hidden+"/pay") ||
			!tr.rulesOf("hr").must(who) && strings.Contains(out, hidden) {
			tr.Fatalf("the output names %s:\n%s", hidden, out)
		}
	}
	tr.hrPaths = append(tr.hrPaths, tr.dir("hr"))
}

// checkReaders compares the documents that each reader lists with the model, in all places where the tree has been.
func (tr *tree) checkReaders() {
	list := &granaryv1.ListDocumentsRequest{Parent: tr.kbName(), PageSize: 1000}
	all, err := tr.admin.Documents.ListDocuments(tr.Context(), list)
	tr.check(nil, err)

	folderOf := make(map[string]string) // by file name
	for _, f := range tr.files {
		folderOf[f.name] = f.folder
	}

	for _, user := range []string{"viewer", colleague, "editor"} { // scoped tokens list no documents
		who := tr.reader(user)
		res := tr.send(who, rpc+"DocumentService/ListDocuments", `{"parent": "`+tr.kb+`", "pageSize": 1000}`)
		for _, d := range all.GetDocuments() {
			if d.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_DELETING {
				continue
			}

			rules, isKept := tr.kept[d.GetOrigin()]
			if !isKept {
				rules = tr.rulesOf(folderOf[filepath.Base(d.GetOrigin())])
			}
			if want := rules.must(who); res.contains(`"`+d.GetName()+`"`) != want {
				tr.Fatalf("%s sees %s: %t, want %t", user, d.GetOrigin(), !want, want)
			}
		}
	}
}
