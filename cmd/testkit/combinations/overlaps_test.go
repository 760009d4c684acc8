package combinations

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/internal/testkit/testsize"
)

// quickOverlaps are the pairs that the default tier runs. The long tier runs all.
var quickOverlaps = []string{
	"backup: restore, during an erasure",
	"backup: full restore, during an erasure",
	"export and import, during an erasure",
	"erase, during an import",
	"erase, during a reindex, own vectors",
	"bulk: erase, during a backup",
	"erase, during a restore",
	"erase end user, during a restore",
	"archive: erase, during a restore's last commit",
}

func TestEachOperationOverlapsBackgroundWork_M4(t *testing.T) {
	if testing.Short() {
		t.Skip("starts whole nodes")
	}
	t.Parallel()

	all := testsize.Of(1, 0) == 1
	var delivered sync.Map
	var group errgroup.Group // see TestPermissionsAndErasureHoldInAnyOrder_M4
	group.SetLimit(concurrency["embedded"])
	for _, o := range allOverlaps() {
		if !all && !slices.Contains(quickOverlaps, o.String()) {
			continue
		}
		group.Go(func() error {
			t.Run(o.String(), func(t *testing.T) { o.run(t, &delivered) })
			return nil
		})
	}
	_ = group.Wait()
}

// overlapCase is an operation during background work.
type overlapCase struct {
	op         operation
	bg         background
	ownVectors bool
}

func allOverlaps() (all []overlapCase) {
	for _, bg := range backgrounds {
		for _, op := range operations {
			if !bg.accepts(op) || op.name == "add spare" { // the background work needs it beforehand
				continue
			}
			all = append(all, overlapCase{op, bg, false})
			if op.allowsOwnVectors() {
				all = append(all, overlapCase{op, bg, true})
			}
		}
	}
	return all
}

func (o overlapCase) String() string {
	name := fmt.Sprintf("%s, during %s", o.op.name, o.bg.name)
	if o.ownVectors {
		name += ", own vectors"
	}
	return name
}

func (o overlapCase) run(t *testing.T, delivered *sync.Map) {
	seed := int(crc32.ChecksumIEEE([]byte(o.String())))
	env := newTestEnv(t, startServer(t, false, delivered), seed, o.ownVectors)
	env.stepsWithoutRules = 0
	if o.op.name == "recording: add" && !env.canRecord() {
		t.Skip("needs ffmpeg")
	}
	env.prepareFor(o.op)
	if !env.canRun(o.op) || !o.bg.possible(env) {
		t.Fatal("the knowledge base is not prepared for this overlap")
	}

	env.overlap(o.bg, o.op)

	// A restore shows whether the overlap has spoiled a backup, or lost a deletion.
	if env.hasBackup() {
		env.step(operation{name: "backup: restore", run: (*testEnv).restoreBackup})
	}
}

// prepare is a step without the checks.
func (env *testEnv) prepare(name string, run func()) {
	env.beginStep(name)
	run()
	env.settle()
}

// prepareFor adds what an operation and the background work need.
func (env *testEnv) prepareFor(op operation) {
	env.prepare("add", env.add)
	env.prepare("add spare", env.addSpare)

	switch group, _, _ := strings.Cut(op.name, ":"); {
	case strings.HasPrefix(op.name, "connector: archive"):
		env.archiveFile = "in/" + archiveName
		env.prepare("archive: add", env.writeArchive)
	case group == "archive":
		env.prepare("archive: add", env.writeArchive)
	case group == "connector":
		env.prepare("connector: write", env.writeFile)
	case op.name == "draft: commit":
		env.prepare("draft: add", env.addToDraft)
	case op.name == "conversation: delete":
		env.prepare("conversation: ask", env.askInConversation)
	case op.name == "erase end user":
		env.prepare("feedback", env.giveFeedback)
	case op.name == "rollback":
		env.prepare("reindex", env.reindex)
	case op.name == "restore revision":
		env.prepare("replace", env.replace)
	}

	if pick(env, true, false) {
		env.prepareLarge()
	}
	if op.name != "backup: create" {
		env.prepare("backup: create", env.createBackup)
	}
}

// prepareLarge takes the knowledge base over the thresholds, and has it store its snapshot in pages and its index in
// shards.
func (env *testEnv) prepareLarge() {
	env.prepare("add ballast", func() { env.addDocument(ballast, "ballast") })
	env.checkRoutes() // loads the index
	env.prepare("restart", env.restart)

	if pages, shards := env.scanLargeForms(env.bases[0]); pages == 0 || shards == 0 {
		env.Fatalf("the store has %d pages and %d shards with a marker", pages, shards)
	}
}
