package doctor

import (
	"context"
	"slices"
	"strings"
	"sync"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	backupsCheck = "backups"

	externalBackups = "made by other means, according to GRANARY_BACKUP_EXTERNAL"
	noBackupsFix    = "Set backup.directory, in a cluster on one node; see docs/guides/backup.md. " +
		"If you back up the store by other means, set the environment variable GRANARY_BACKUP_EXTERNAL=1."
)

// UnscheduledBackups is for a production configuration that schedules no backups.
func UnscheduledBackups(isCluster, isExternal bool) Check {
	return Check{backupsCheck, externalBackups, func(_ context.Context, r *Report) {
		switch {
		case isExternal:
		case isCluster:
			r.Notef("this node schedules none; run granary doctor without --config to check that another does")
		default:
			r.Warnf(noBackupsFix, "no backups are scheduled")
		}
	}}
}

// nodeBackups is a node's answer about backups.
type nodeBackups struct {
	node string
	view *nodev1.BackupView // nil up to release 0.8.0, and without an answer

	// maySchedule is also set if the node has not answered.
	maySchedule bool
}

func backupsOf(node string, diagnosis *nodev1.NodeDiagnosis) nodeBackups {
	b := nodeBackups{node: node, view: diagnosis.GetBackups()}
	if b.view != nil {
		b.maySchedule = b.view.GetDirectory() != ""
		return b
	}

	// Earlier releases have this check only with backup.directory.
	isOfBackups := func(f *v1.Finding) bool { return f.GetCheck() == backupsCheck }
	b.maySchedule = diagnosis == nil || slices.ContainsFunc(diagnosis.GetFindings(), isOfBackups)
	return b
}

// backupChecks returns the checks of the backups that no node can make alone.
func (s *Service) backupChecks(nodes []nodeBackups) []Check {
	isScheduled := slices.ContainsFunc(nodes, func(b nodeBackups) bool { return b.maySchedule })
	isExternal := slices.ContainsFunc(nodes, func(b nodeBackups) bool { return b.view.GetExternal() })

	if !isScheduled && !s.IsDev {
		return []Check{{backupsCheck, externalBackups, func(_ context.Context, r *Report) {
			if !isExternal {
				r.Warnf(noBackupsFix, "no running node schedules backups")
			}
		}}}
	}

	listed := slices.DeleteFunc(slices.Clone(nodes), func(b nodeBackups) bool { return !b.view.GetListed() })
	if len(listed) < 2 {
		return nil
	}
	return []Check{
		{backupsCheck, "the nodes that schedule backups see the same ones", func(ctx context.Context, r *Report) {
			s.checkSharedBackups(ctx, r, listed)
		}},
	}
}

// checkSharedBackups compares what the nodes see, and not their settings: the same path can be a different disk on each
// machine, and different paths can lead to the same folder.
func (s *Service) checkSharedBackups(ctx context.Context, r *Report, nodes []nodeBackups) {
	if len(groupByNewest(nodes)) < 2 {
		return
	}

	// A backup may have been completed between two nodes' listings, which does not happen twice in a row.
	var asking sync.WaitGroup
	for i, b := range nodes {
		asking.Go(func() {
			diagnosis, _ := s.Ask(ctx, b.node, &nodev1.DiagnoseNode{OnlyBackups: true}) // left out if it fails
			nodes[i] = backupsOf(b.node, diagnosis)
		})
	}
	asking.Wait()

	if groups := groupByNewest(nodes); len(groups) > 1 {
		r.Warnf("Set backup.directory on only one node, or give them all the same shared volume or bucket.",
			"these nodes do not see each other's backups: %s", strings.Join(groups, "; "))
	}
}

// groupByNewest names the nodes that see the same newest backup, such as "n1, n2 (/mnt/backup)".
func groupByNewest(nodes []nodeBackups) (groups []string) {
	names := make(map[int64][]string)
	directories := make(map[int64]string)
	for _, b := range nodes {
		if b.view.GetListed() {
			newest := b.view.GetNewest().AsTime().UnixNano()
			names[newest], directories[newest] = append(names[newest], b.node), b.view.GetDirectory()
		}
	}

	for newest, group := range names {
		groups = append(groups, strings.Join(group, ", ")+" ("+directories[newest]+")")
	}
	slices.Sort(groups)
	return groups
}
