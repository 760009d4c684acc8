package combinations

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"

	backupformat "granary.dev/granary/storage/backup"
)

// background is work that can be held in progress while an operation runs.
type background struct {
	name     string
	possible func(*testEnv) bool
	accepts  func(operation) bool
	start    func(*testEnv) *heldWork
}

var backgrounds = []background{
	{"an erasure", has(spare), anyOperation, (*testEnv).holdErasure},
	{"an import", has(plain), anyOperation, (*testEnv).holdImport},
	{"a reindex", has(spare), anyOperation, (*testEnv).holdReindex},
	{"a backup", has(spare, plain), anyOperation, (*testEnv).holdBackup},
	{"a restore", (*testEnv).hasBackup, keepsKnowledgeBase, func(env *testEnv) *heldWork {
		return env.holdRestore(creatingKB)
	}},
	// By then the restore has read the rules and metadata, so it follows only deletions.
	{"a restore's last commit", (*testEnv).hasBackup, deletesData, func(env *testEnv) *heldWork {
		return env.holdRestore(publishingKB)
	}},
}

func anyOperation(operation) bool { return true }

// keepsKnowledgeBase reports whether the sequence stays in its knowledge base and process, as a held restore needs.
func keepsKnowledgeBase(op operation) bool {
	return !strings.HasPrefix(op.name, "backup:") && op.name != "export and import" && op.name != "restart"
}

func deletesData(op operation) bool {
	deletions := []string{"erase", "bulk: erase", "archive: erase", "archive: erase member", "erase end user"}
	return slices.Contains(deletions, op.name)
}

func (env *testEnv) hasBackup() bool { return env.backup != nil }

// heldWork is background work that waits at a hold.
type heldWork struct {
	*hold
	blocks blockage
	finish func() // follows the release, and brings the model up to date; may be nil
	cancel func() // ends work that would keep the server from stopping; may be nil
}

// blockage is the kind of work that cannot end while a hold lasts.
type blockage int

const (
	blocksNothing blockage = iota
	blocksErasures
	blocksBuilds
	blocksProcessing
)

// overlap runs an operation while background work is held. It checks the routes before the operation, after it, and
// once the work has ended.
func (env *testEnv) overlap(bg background, op operation) {
	env.beginStep(op.name + ", during " + bg.name)
	work := bg.start(env)
	env.held = work
	env.note("held at %s", work.point)
	env.checkRoutes()

	if env.canRun(op) { // the erasure may have taken the only document
		op.run(env)
	}
	env.settle()
	env.checkRoutes()

	env.held = nil
	work.release()
	if work.finish != nil {
		work.finish()
	}
	env.checkStep()
}

// beforeStop must precede a stop of the server.
func (env *testEnv) beforeStop() {
	if env.held != nil && env.held.cancel != nil {
		env.held.cancel()
	}
}

// holdErasure deletes the spare document. Later erasures queue up behind it.
func (env *testEnv) holdErasure() *heldWork {
	h := env.holdAt(pick(env, countingChunks, purging), func() { env.delete(spare) })
	return &heldWork{hold: h, blocks: blocksErasures}
}

// holdImport imports new versions of the plain documents.
func (env *testEnv) holdImport() *heldWork {
	var ids []string
	for _, d := range env.ofKind(plain) {
		ids = append(ids, d.key)
	}

	h := env.holdAt(storingChunks, func() {
		env.upsertRecords(ids, func(e docVersion) {
			d := env.find(plain, e.id)
			env.putUnfinished(d, e)
			d.current = nil // a record that is not held may have replaced the text
		})
	})
	return &heldWork{hold: h, blocks: blocksProcessing}
}

func (env *testEnv) holdReindex() *heldWork {
	return &heldWork{hold: env.holdAt(storingChunks, env.reindex), blocks: blocksBuilds}
}

// holdRestore restores the knowledge base under another name. The sequence then continues in that copy.
func (env *testEnv) holdRestore(point holdPoint) *heldWork {
	var wait func() string
	h := env.holdAt(point, func() { wait = env.startAsOperator(env.restoreCommand(env.kb + "x")...) })
	return &heldWork{hold: h, finish: func() {
		wait()
		env.switchToCopy()
	}}
}

// holdBackup downloads a backup, and stops reading after its first table. It becomes the backup of the sequence.
func (env *testEnv) holdBackup() *heldWork {
	next := &backup{path: filepath.Join(env.TempDir(), "backup"), rewind: env.snapshot()}
	bases, paths := len(env.bases), map[*document]string{}
	for _, d := range env.ofKind(file) {
		paths[d] = d.key
	}

	ctx, cancel := context.WithCancel(env.Context())
	url := env.server.URL + rpc + "BackupService/StreamBackup"
	req := httptest.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader("{}"))
	req.Header = http.Header{"Authorization": {"Bearer " + env.server.Operator.Token}}
	tenant, done := env.tenant, make(chan struct{})
	download := slowDownload{
		ResponseRecorder: httptest.NewRecorder(),
		pause:            func() error { return env.server.holds.pass(ctx, streamingBackup, tenant) },
	}

	work := &heldWork{blocks: blocksNothing}
	work.hold = env.holdAt(streamingBackup, func() {
		go func() {
			defer close(done)
			env.server.Handler.ServeHTTP(download, req)
		}()
	})
	work.cancel = func() {
		cancel()
		<-done
	}
	work.finish = func() {
		defer cancel()
		if <-done; ctx.Err() != nil || len(env.bases) != bases {
			return
		}

		env.check(nil, os.WriteFile(next.path, response{body: download.Body.Bytes()}.data(), 0o600))
		for _, d := range env.ofKind(file) {
			if before, ok := paths[d]; ok && before != d.key {
				next.moved = append(next.moved, d)
			}
		}
		env.backup = next
	}
	return work
}

// slowDownload pauses when a backup starts its second table, so the store's snapshot is open.
type slowDownload struct {
	*httptest.ResponseRecorder
	pause func() error
}

func (d slowDownload) Write(message []byte) (int, error) {
	if bytes.Contains(response{body: message}.data(), []byte(`"name":"`+backupformat.Tables()[1]+`"`)) {
		if err := d.pause(); err != nil {
			return 0, err
		}
	}
	return d.ResponseRecorder.Write(message)
}
