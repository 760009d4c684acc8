package doctor

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/cluster"
	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Service implements granary.v1.DoctorService. It runs the checks of every node, and adds the cluster-wide ones.
type Service struct {
	Self     string // this node's name
	Shared   bool   // the store is PostgreSQL, which other nodes may share
	IsDev    bool   // this is a development server, which needs no backups
	Cluster  operator.Cluster
	Tenants  operator.TenantDirectory
	Redactor Redactor
	// Versions returns the version of each running node by its name, and Ask calls [Node.Serve] on one of them.
	Versions func() map[string]string
	Ask      func(ctx context.Context, node string, req *nodev1.DiagnoseNode) (*nodev1.NodeDiagnosis, error)
	Quotas   func(ctx context.Context, tenant string) ([]*v1.Quota, error)
	// Outdated counts the documents of a tenant that an older reader has processed, by knowledge base.
	Outdated func(ctx context.Context, tenant string) (map[string]int64, error)
	// CheckProvider contacts the identity provider of a tenant, if that has one.
	CheckProvider func(ctx context.Context, tenant string) ([]*v1.IdentityProviderProblem, error)
}

// Diagnose implements the service.
func (s *Service) Diagnose(ctx context.Context, req *v1.DiagnoseRequest) (*v1.DiagnoseResponse, error) {
	versions := s.Versions()
	nodes := slices.Sorted(maps.Keys(versions))
	results := make([][]*v1.Finding, len(nodes)+1)
	backups := make([]nodeBackups, len(nodes))

	var asking sync.WaitGroup
	for i, node := range nodes {
		asking.Go(func() { results[i], backups[i] = s.diagnoseNode(ctx, node) })
	}

	checks := []Check{
		{"health", "no problems", s.checkHealth},
		{"limits", "no tenant is near a limit", s.checkLimits},
		{"documents", "none is outdated", s.checkOutdated},
		{"sso", "the identity providers of tenants", s.checkIdentityProviders},
		checkVersions(versions),
	}
	if s.Shared {
		checks = append(checks, Check{"advice", "no recommendations", s.checkAdvice})
	}
	if req.GetClientTime() != nil {
		checks = append(checks, checkCallerClock(time.Since(req.GetClientTime().AsTime())))
	}
	results[len(nodes)] = Run(ctx, checks, s.Redactor)
	asking.Wait()

	// These checks compare the nodes' answers.
	results = append(results, Run(ctx, s.backupChecks(backups), s.Redactor))
	return &v1.DiagnoseResponse{Findings: merge(slices.Concat(results...)), Versions: versions}, ctx.Err()
}

func (s *Service) diagnoseNode(ctx context.Context, node string) ([]*v1.Finding, nodeBackups) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout+dialTimeout)
	defer cancel()
	diagnosis, err := s.Ask(ctx, node, &nodev1.DiagnoseNode{})
	r := Report{Check: Check{Name: "ports"}, findings: diagnosis.GetFindings()}
	if isEarlierRelease(err) {
		r.Name = "versions"
		r.Warnf("Upgrade the node.", "not checked, because the node's release has no doctor")
	} else if err != nil {
		r.Errorf(actorsFix, "not checked, because the node does not answer")
	}
	for _, f := range r.findings {
		f.Nodes = []string{node}
	}
	return r.findings, backupsOf(node, diagnosis)
}

func isEarlierRelease(err error) bool {
	e, ok := errors.AsType[*cluster.Error](err)
	return ok && e.Reason == cluster.ReasonMalformed
}

// GetDiagnosticFile implements the service.
func (s *Service) GetDiagnosticFile(
	ctx context.Context,
	req *v1.GetDiagnosticFileRequest,
) (*v1.GetDiagnosticFileResponse, error) {
	node := cmp.Or(strings.TrimPrefix(req.GetNode(), "nodes/"), s.Self)
	if _, ok := s.Versions()[node]; !ok {
		return nil, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonNodeNotFound, "Node %q does not exist.", node)
	}
	diagnosis, err := s.Ask(ctx, node, &nodev1.DiagnoseNode{File: req})
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case isEarlierRelease(err) || diagnosis.GetFailure() != "":
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonNodeState,
			"Node %s cannot write %s: %s.",
			node, req.GetFile(), cmp.Or(diagnosis.GetFailure(), "it runs an earlier release"))
	case err != nil:
		return nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonNodeUnreachable,
			"Node %s is not responding.", node).After(time.Second)
	}
	return &v1.GetDiagnosticFileResponse{Data: diagnosis.GetFile()}, nil
}
