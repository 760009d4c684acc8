package rewind

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"granary.dev/granary/internal/atomicfile"
	"granary.dev/granary/storage/postgres"
)

// Home is what a node knows of the cluster in which it last ran. That lets it tell its own database from a copy.
type Home struct {
	Dir  string // the node's data directory
	Node string // its name
	// Running is the id of the cluster that this process has served, or "" if it has just started.
	Running string
}

// file records in which cluster, and under which name, the node last ran.
func (h Home) file() string { return filepath.Join(h.Dir, "membership") }

// Witness returns the evidence with which the node claims a database.
func (h Home) Witness() (postgres.Witness, error) {
	if h.Running != "" {
		return postgres.Witness{ClusterID: h.Running, Running: true}, nil
	}

	text, err := os.ReadFile(h.file())
	if errors.Is(err, fs.ErrNotExist) {
		_, err := os.Stat(filepath.Join(h.Dir, "parse")) // every release creates it
		return postgres.Witness{Upgraded: err == nil}, nil
	}

	if id, name, _ := strings.Cut(strings.TrimSpace(string(text)), " "); name == h.Node {
		return postgres.Witness{ClusterID: id}, nil
	}
	return postgres.Witness{}, err
}

// Remember records the cluster that a claim with w has returned, for the next start. A failure is only logged.
func (h Home) Remember(clusterID string, w postgres.Witness, log *slog.Logger) {
	isOnFile := clusterID == w.ClusterID && !w.Running
	if isOnFile {
		return
	}

	err := errors.Join(
		os.MkdirAll(h.Dir, 0o700),
		atomicfile.Write(h.file(), []byte(clusterID+" "+h.Node+"\n"), 0o600),
		atomicfile.SyncDir(h.Dir),
	)
	if err != nil {
		log.Warn("failed to record the cluster id; a restart after a failover may pause the cluster", "error", err)
	}
}

// WarnOfAsynchronousStandbys logs if a failover of the database could lose writes.
func WarnOfAsynchronousStandbys(ctx context.Context, db *postgres.Store, log *slog.Logger) {
	advice, err := db.AdviseReplication(ctx)
	if err != nil {
		log.Debug("failed to read the replication settings", "error", err)
	}

	for _, a := range advice {
		log.Warn("PostgreSQL replication is asynchronous", "standbys", a.Figure, "advice", a.Message)
	}
}
