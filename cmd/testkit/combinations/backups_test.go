package combinations

import (
	"fmt"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"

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

// runAsOperator runs a command as the operator.
func (env *testEnv) runAsOperator(args ...string) {
	env.Helper()
	env.check(env.tryAsOperator(args...))
}

// startAsOperator runs a command in the background. wait returns its output, and fails the test if it has failed.
func (env *testEnv) startAsOperator(args ...string) (wait func() string) {
	var out string
	var group errgroup.Group
	group.Go(func() (err error) {
		out, err = env.tryAsOperator(args...)
		return err
	})
	return func() string {
		env.Helper()
		env.check(nil, group.Wait())
		return out
	}
}

func (env *testEnv) tryAsOperator(args ...string) (string, error) {
	cliEnv := map[string]string{"GRANARY_SERVER": env.server.URL, "GRANARY_OPERATOR_TOKEN": env.server.Operator.Token}
	var out strings.Builder
	root := cli.Root(cmdutil.Env{
		Stdout:     &out,
		Stderr:     &out,
		Getenv:     func(name string) string { return cliEnv[name] },
		IsTerminal: func(any) bool { return false },
	})
	if root.SetArgs(args); cli.Execute(env.Context(), root) != 0 {
		return "", fmt.Errorf("%v: %s", args, &out)
	}
	return out.String(), nil
}

// createBackup writes a single file, or the schedule's next incremental backup.
func (env *testEnv) createBackup() {
	env.backup = &backup{path: filepath.Join(env.TempDir(), "backup"), rewind: env.snapshot()}
	if pick(env, true, false) {
		env.runAsOperator("backup", "create", env.backup.path)
		return
	}
	env.note("incremental")
	env.await("the schedule's first backup", func() bool {
		res := env.send(&reader{token: env.server.Operator.Token}, rpc+"BackupService/RunBackup", "{}")
		for _, location := range res.values("location") {
			env.backup.path = string(location)
		}
		return !res.contains("BACKUP_RUNNING")
	})
}

// restoreBackup restores the knowledge base next to the original, or after its deletion, and continues in the copy.
// What was deleted since the backup stays deleted.
func (env *testEnv) restoreBackup() {
	if pick(env, true, false) {
		env.note("the original exists")
		env.runAsOperator(env.restoreCommand(env.kb + "x")...)
		env.switchToCopy()
		return
	}

	name := pick(env, env.kb, env.kb+"x")
	env.note("the original is deleted; as %s", name)
	env.deleteKB()
	env.runAsOperator(env.restoreCommand(name)...)
	env.backup.rewind(false)
	env.switchToRestored(name)
}

func (env *testEnv) restoreCommand(as string) []string {
	return []string{"backup", "restore", env.backup.path, "--tenant", env.tenant, "--kb", env.kb, "--as", as}
}

// switchToCopy deletes the original of a restored copy. Nobody gets back a text that was taken from them in the original.
func (env *testEnv) switchToCopy() {
	env.backup.rewind(true)
	env.deleteKB()
	env.switchToRestored(env.kb + "x")
}

// restoreEverything restores the backup into a new store, and replays the old one's ledger.
func (env *testEnv) restoreEverything() {
	env.replaceStore()
	env.awaitGroup()
	env.backup.rewind(true)
	env.switchToRestored(env.kb)
}

func (env *testEnv) replaceStore(replayFlags ...string) {
	ledger, flag, store := filepath.Join(env.TempDir(), "ledger"), "--data", env.TempDir()
	env.runAsOperator("backup", "create", "--ledger", ledger)
	env.beforeStop()
	if env.server.Stop(); env.server.postgres {
		flag, store = "--store", pg.Database(env)
	}
	env.runAsOperator("backup", "restore", env.backup.path, "--master-key-file", env.server.masterKey, flag, store)
	env.server.start(env.T, store)
	env.runAsOperator(append([]string{"backup", "replay", ledger, "--yes"}, replayFlags...)...)
	env.check(env.server.Operator.Cluster.ResumeCluster(env.Context(), &granaryv1.ResumeClusterRequest{}))
	env.connect()
}

func (env *testEnv) switchToRestored(kb string) {
	for _, d := range env.backup.moved {
		env.erase(d)
	}
	clear(env.scanned) // the backup had texts that were erased later
	connector := env.connectorID()
	env.switchKB(kb)
	// A connector that the backup had would sync a folder that has changed since.
	env.rejected(
		env.admin.Connectors.DeleteConnector(
			env.Context(),
			&granaryv1.DeleteConnectorRequest{Name: env.kbName() + "/connectors/" + connector},
		),
	)
	env.forgetConnector()
}
