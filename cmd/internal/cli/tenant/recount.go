package tenant

import (
	"context"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// recount prints the caller's usage counters next to recomputed values.
func recount(ctx context.Context, s *cmdutil.Session, out *output.Printer) error {
	res, err := cmdutil.Call(ctx, s, s.Tenants.RecountUsage, &granaryv1.RecountUsageRequest{})
	return out.Show(res, err, func() { out.Table(recountColumns, recountRows(out, res.GetRecounts())) })
}

// recountTenant is like recount for any tenant, and requires an operator token.
func recountTenant(ctx context.Context, s *cmdutil.Session, out *output.Printer, tenant string) error {
	res, err := cmdutil.Call(ctx, s, s.Admin.RecountTenantUsage, &granaryv1.RecountTenantUsageRequest{Name: tenant})
	return out.Show(res, err, func() { out.Table(recountColumns, recountRows(out, res.GetRecounts())) })
}

// recountAll recounts all tenants in turn. It prints each tenant's storage, and any row with drift or a note.
func recountAll(ctx context.Context, s *cmdutil.Session, out *output.Printer) error {
	var rows [][]output.Cell
	for page, err := range cmdutil.Pages(ctx, s, s.Admin.ListTenants, &granaryv1.ListTenantsRequest{PageSize: tenantPage}) {
		if err != nil {
			return err
		}
		for _, t := range page.GetTenants() {
			res, err := cmdutil.Call(
				ctx,
				s,
				s.Admin.RecountTenantUsage,
				&granaryv1.RecountTenantUsageRequest{Name: t.GetName()},
			)
			if err := out.Show(res, err, func() {
				for _, row := range recountRows(out, notableRecounts(res.GetRecounts())) {
					rows = append(rows, append(output.Cells(resource.TenantID(t.GetName())), row...))
				}
			}); err != nil {
				return err
			}
		}
	}
	if out.JSON {
		return nil
	}
	out.Table(append([]string{"TENANT"}, recountColumns...), rows)
	return nil
}

// notableRecounts keeps the first row, which is the tenant's storage, and the rows with drift or a note.
func notableRecounts(all []*granaryv1.Recount) []*granaryv1.Recount {
	var out []*granaryv1.Recount
	for i, r := range all {
		if i == 0 || r.GetDrift() != 0 || r.GetNote() != "" {
			out = append(out, r)
		}
	}
	return out
}

var recountColumns = []string{"LIMIT", "COUNTER", "RECOUNT", "DRIFT", "NOTE"}

func recountRows(out *output.Printer, all []*granaryv1.Recount) [][]output.Cell {
	rows := make([][]output.Cell, 0, len(all))
	for _, r := range all {
		drift := output.Cell{Text: out.Number(r.GetDrift())}
		if r.GetDrift() != 0 {
			drift.Style = output.Red
		}
		row := output.Cells(metricText(&granaryv1.Quota{Metric: r.GetMetric(), KnowledgeBase: r.GetKnowledgeBase()}),
			out.Number(r.GetCounter()), out.Number(r.GetRecount()))
		row = append(row, drift)
		rows = append(rows, append(row, output.Cells(output.Dash(r.GetNote()))...))
	}
	return rows
}
