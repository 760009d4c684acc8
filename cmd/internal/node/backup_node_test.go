package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func backupGateway(dir string) func(*node.Config) {
	return func(c *node.Config) { c.Cluster.Roles, c.Backup.Directory = []string{"gateway"}, dir }
}

func TestOneGatewayWritesTheBackupsOfACluster_O4_H5(t *testing.T) {
	env, dir := &backupEnv{T: t}, filepath.Join(t.TempDir(), "backups")
	c := nodetest.StartCluster(t, pg.Database(t), 1)
	entry := c.Nodes[0].Server
	env.expectFailure(entry, "BACKUP_NOT_SCHEDULED", "run")

	t.Setenv("GRANARY_BACKUP_DEDICATED", "1")
	dedicated := c.Add(backupGateway(dir))
	nodetest.Await(t, "the other node writes a backup on request", func() bool {
		out, code := env.try(entry, "run")
		return code == 0 && strings.Contains(out, dir)
	})

	countGateways := func() int32 {
		plan := ok(entry.Operator.Cluster.GetScalingPlan(t.Context(), &v1.GetScalingPlanRequest{}))(t)
		return plan.GetDecisions()[0].GetReadyInstances()
	}
	if n := countGateways(); n != 1 {
		t.Errorf("the autoscaler sees %d gateways, but only one has clients", n)
	}

	// A gateway that also has clients counts, and doctor notices that it has a folder of its own.
	t.Setenv("GRANARY_BACKUP_DEDICATED", "")
	other := c.Add(backupGateway(t.TempDir()))
	nodetest.Await(t, "the third node counts as a gateway", func() bool { return countGateways() == 2 })
	expectFindings(t, runDoctor(t, entry), "warning backups each other's backups: "+dedicated.Name+" .*; "+other.Name)

	// The operator learns why the backup failed on the other node.
	env.must(nil, os.RemoveAll(dir))
	env.must(nil, os.WriteFile(dir, nil, 0o600))
	env.expectFailure(entry, "not a directory", "run")
}

func TestDoctorWarnsOfProductionWithoutLastingBackups_O4_H5(t *testing.T) {
	data := t.TempDir()
	production := "data: " + data + "\nauth: {key_file: " + filepath.Join(data, "key") + "}\n"

	expectFindings(t, checkConfig(t, production), "warning backups no backups are scheduled")
	expectFindings(t, checkConfig(t, production+"backup: {directory: "+data+"/backups}"), "warning backups "+data)
	if out := runDoctor(t, nil, "--dev", "--data", data); strings.Contains(out, "no backups") {
		t.Errorf("a development server needs no backups:\n%s", out)
	}

	t.Setenv("GRANARY_BACKUP_EXTERNAL", "1")
	expectFindings(t, checkConfig(t, production), "ok backups other means")
}
