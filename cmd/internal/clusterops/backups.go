package clusterops

import (
	"context"
	"strings"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// RunBackup has a node that schedules backups write the next one now. It is for a node that schedules none.
func (s *Service) RunBackup(ctx context.Context, full bool) (*v1.RunBackupResponse, error) {
	node, err := chooseBackupNode(s.collectDescriptions(ctx))
	if err != nil {
		return nil, err
	}

	// No other node is tried after a failure, because this one may still be writing.
	outcome, err := s.cfg.Cluster.RunBackupOn(ctx, node, &v1.RunBackupRequest{Full: full})
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case outcome.GetError() != nil:
		return nil, rpc.DomainError(outcome.GetError())
	case err != nil || outcome.GetResult() == nil:
		return nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonNodeUnreachable,
			"Node %s, which writes the backups, has stopped responding. Try again.", node)
	}
	return outcome.GetResult(), nil
}

// chooseBackupNode returns the first node that schedules backups, or says why none can be asked.
func chooseBackupNode(descriptions []*nodev1.NodeDescription, unreachable []string) (string, error) {
	var earlier []string
	for _, d := range descriptions {
		name, _, _ := strings.Cut(d.GetNode(), "#")
		switch d.GetBackupDuty() {
		case nodev1.BackupDuty_BACKUP_DUTY_SCHEDULES, nodev1.BackupDuty_BACKUP_DUTY_DEDICATED:
			return name, nil
		case nodev1.BackupDuty_BACKUP_DUTY_UNSPECIFIED:
			earlier = append(earlier, name)
		case nodev1.BackupDuty_BACKUP_DUTY_NONE:
		}
	}

	switch {
	case len(unreachable) > 0:
		return "", apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonNodeUnreachable,
			"None of the nodes that respond has backup.directory. Not responding: %s.", strings.Join(unreachable, ", "))
	case len(earlier) > 0:
		return "", apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonBackupNotScheduled,
			"No upgraded node has backup.directory. If one of an earlier release has it (%s), "+
				"name that node with --server. Otherwise set it, or use granary backup create.",
			strings.Join(earlier, ", "))
	}
	return "", apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonBackupNotScheduled,
		"No running node has backup.directory. Set it, or use granary backup create.")
}
