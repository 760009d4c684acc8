package combinations

import (
	"path/filepath"
	"strings"

	"granary.dev/granary/cmd/internal/cli"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// backup is a backup's file, and the way back to the model of that time.
type backup struct {
	path   string
	rewind func(keepRevoked bool)
	moved  []*document // a move erases the document at the old path, so a restore withholds it
}

// operate runs a command as the operator.
func (w *world) operate(args ...string) {
	w.Helper()
	env := map[string]string{"GRANARY_SERVER": w.server.URL, "GRANARY_OPERATOR_TOKEN": w.server.Operator.Token}
	var out strings.Builder
	root := cli.Root(cmdutil.Env{
		Stdout:     &out,
		Stderr:     &out,
		Getenv:     func(name string) string { return env[name] },
		IsTerminal: func(any) bool { return false },
	})
	if root.SetArgs(args); cli.Execute(w.Context(), root) != 0 {
		w.Fatalf("%v: %s", args, &out)
	}
}

// createBackup writes a single file, or the schedule's next incremental backup.
func (w *world) createBackup() {
	w.backup = &backup{path: filepath.Join(w.TempDir(), "backup"), rewind: w.snapshot()}
	if pick(w, true, false) {
		w.operate("backup", "create", w.backup.path)
		return
	}
	w.note("incremental")
	w.await("the schedule's first backup", func() bool {
		res := w.send(&reader{token: w.server.Operator.Token}, rpc+"BackupService/RunBackup", "{}")
		for _, location := range res.values("location") {
			w.backup.path = string(location)
		}
		return !res.contains("BACKUP_RUNNING")
	})
}

// restoreBackup restores the knowledge base under a new name, and deletes the original. What was erased since the
// backup stays erased. If the original still exists, nobody gets back a text that was taken from them.
func (w *world) restoreBackup() {
	exists := pick(w, true, false)
	if w.note("the original exists: %t", exists); !exists {
		w.deleteKB()
	}
	w.operate("backup", "restore", w.backup.path, "--tenant", w.tenant, "--kb", w.kb, "--as", w.kb+"x")
	if w.backup.rewind(exists); exists {
		w.deleteKB()
	}
	w.enterRestored(w.kb + "x")
}

// restoreEverything restores the backup into a new store, and replays the old one's ledger.
func (w *world) restoreEverything() {
	ledger, flag, store := filepath.Join(w.TempDir(), "ledger"), "--data", w.TempDir()
	w.operate("backup", "create", "--ledger", ledger)
	if w.server.Stop(); w.server.postgres {
		flag, store = "--store", pg.Database(w)
	}
	w.operate("backup", "restore", w.backup.path, "--master-key-file", w.server.masterKey, flag, store)
	w.server.start(w.T, store)
	w.operate("backup", "replay", ledger, "--yes")
	w.check(w.server.Operator.Cluster.ResumeCluster(w.Context(), &granaryv1.ResumeClusterRequest{}))
	w.connect()
	w.awaitGroup()
	w.backup.rewind(true)
	w.enterRestored(w.kb)
}

func (w *world) enterRestored(kb string) {
	for _, d := range w.backup.moved {
		w.erase(d)
	}
	clear(w.scanned) // the backup had texts that were erased later
	connector := w.connectorID()
	w.enter(kb)
	// A connector that the backup had would sync a folder that has changed since.
	w.refused(
		w.admin.Connectors.DeleteConnector(
			w.Context(),
			&granaryv1.DeleteConnectorRequest{Name: w.kbName() + "/connectors/" + connector},
		),
	)
	w.forgetConnector()
}
