// Package audit implements the commands for the audit log and erasure receipts.
package audit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/domain/auditchain"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewCmd returns the command "granary audit".
func NewCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "audit",
		Short: "List, export and verify the audit log",
		Long: `The audit log records every API call and every change. It is tamper-evident: records form hash
chains, and signed checkpoints record the position of every chain.

These commands require a tenant admin's token. With --tenant they require an operator token
($GRANARY_OPERATOR_TOKEN). Operators cannot see event payloads.`,
		Example: `  granary audit list --since 24h --principal ci
  granary audit verify
  granary audit export > audit.jsonl
  granary audit key > audit-key.pem
  granary audit verify --from-export audit.jsonl --public-key audit-key.pem`,
	}))
	cmd.AddCommand(newListCmd(a), newVerifyCmd(a), newExportCmd(a), newCheckpointCmd(a), newKeyCmd(a))
	return cmd
}

// auditScope selects whose audit log a command uses: the caller's, or with --tenant any tenant's.
type auditScope struct {
	tenant      string
	asOperator  bool
	incarnation *timestamppb.Timestamp // selects the incarnation of a tenant whose name was reused
}

// withAuditScope adds --tenant and --life to cmd. With --tenant, body runs with the operator's token.
func withAuditScope(
	a *cmdutil.App,
	cmd *cobra.Command,
	body func(ctx context.Context, s *cmdutil.Session, out *output.Printer, scope auditScope) error,
) *cobra.Command {
	tenant := cmd.Flags().String("tenant", "",
		"use this `tenant`'s audit log (operator only); \"\" selects unauthenticated and operator calls")
	incarnation := cmd.Flags().String(
		"life",
		"",
		"with --tenant, for a reused name: select the tenant whose predecessor was erased at this `time` (shown by list and verify)",
	)
	cmd.Args = cobra.NoArgs
	cmd.RunE = func(c *cobra.Command, args []string) error {
		scope := auditScope{tenant: *tenant, asOperator: c.Flags().Changed("tenant")}
		if *incarnation != "" {
			at, err := time.Parse(time.RFC3339Nano, *incarnation)
			if err != nil || !scope.asOperator {
				return cmdutil.Usagef("--life requires --tenant and a time as printed by audit list or audit verify")
			}
			scope.incarnation = timestamppb.New(at)
		}
		from := cmdutil.TenantCredential()
		if scope.asOperator {
			from = cmdutil.OperatorCredential()
		}
		return a.RunWith(from, func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			return body(ctx, s, out, scope)
		})(c, args)
	}
	return cmd
}

func newListCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List API calls with caller, time, address and outcome",
		Long:  `Lists API calls in time order. A call appears in the list after a few seconds.`,
		Example: `  granary audit list --since 1h
  granary audit list --method granary.v1.DocumentService/DeleteDocument --json | jq -r '.events[].principal'`,
	}
	since := cmd.Flags().Duration("since", time.Hour, "list calls within this duration before now; 0 lists all")
	principal := cmd.Flags().String("principal", "", "filter by `subject`")
	method := cmd.Flags().String("method", "", "filter by `method`, as package.Service/Method")
	limit := cmd.Flags().Int("limit", 1000, "maximum number of records")
	return withAuditScope(
		a,
		cmd,
		func(ctx context.Context, s *cmdutil.Session, out *output.Printer, scope auditScope) error {
			if *since < 0 || *limit <= 0 {
				return cmdutil.Usagef("--since must not be negative, and --limit must be positive")
			}
			f := &granaryv1.AuditFilter{Principal: *principal, Method: *method}
			if *since > 0 {
				f.From = timestamppb.New(time.Now().Add(-*since))
			}
			all, err := listAuditEvents(ctx, s, scope, f, *limit)
			return out.Show(all, err, func() {
				printAuditEvents(out, all.GetEvents())
				for _, at := range all.GetLaterLives() {
					out.Notef("this name was reused; select the later tenant with --life %s", incarnationText(at))
				}
			})
		},
	)
}

// listAuditEvents reads up to limit records.
func listAuditEvents(
	ctx context.Context,
	s *cmdutil.Session,
	scope auditScope,
	f *granaryv1.AuditFilter,
	limit int,
) (*granaryv1.ListAuditEventsResponse, error) {
	size := int32(min(cmdutil.PageSize, limit))
	list := cmdutil.Pages(ctx, s, s.Audit.ListAuditEvents, &granaryv1.ListAuditEventsRequest{Filter: f, PageSize: size})
	if scope.asOperator {
		list = cmdutil.Pages(
			ctx,
			s,
			s.AuditAdmin.ListTenantAuditEvents,
			&granaryv1.ListTenantAuditEventsRequest{
				Tenant:   scope.tenant,
				Life:     scope.incarnation,
				Filter:   f,
				PageSize: size,
			},
		)
	}
	all := &granaryv1.ListAuditEventsResponse{}
	for page, err := range list {
		if err != nil {
			return nil, err
		}
		all.Events, all.LaterLives = append(all.Events, page.GetEvents()...), page.GetLaterLives()
		if len(all.Events) >= limit {
			all.Events = all.Events[:limit]
			break
		}
	}
	return all, nil
}

func printAuditEvents(o *output.Printer, list []*granaryv1.AuditEvent) {
	var rows [][]output.Cell
	for _, e := range list {
		code := output.Cell{Text: e.GetCode(), Style: output.Green}
		if e.GetCode() != "ok" && e.GetCode() != "not_modified" {
			code = output.Cell{Text: strings.TrimSpace(e.GetCode() + " " + e.GetReason()), Style: output.Red}
		}
		what := strings.TrimPrefix(e.GetMethod(), "granary.v1.")
		if e.GetPhase() != "" {
			what += " (" + e.GetPhase() + ")"
		}
		if e.GetCount() > 1 {
			what += fmt.Sprintf(" × %d", e.GetCount())
		}
		who := output.Dash(e.GetPrincipal())
		if e.GetCredential() == "scoped_token" || e.GetCredential() == "delegated_key" {
			who += " via " + e.GetKeyId()
		}
		row := output.Cells(
			output.Time(e.GetTime()),
			who,
			output.Dash(e.GetRemoteAddress()),
			strings.TrimSpace(what),
			output.Dash(e.GetResource()),
		)
		rows = append(rows, append(row, code))
	}
	o.List("no audit records", []string{"TIME", "PRINCIPAL", "ADDRESS", "METHOD", "RESOURCE", "OUTCOME"}, rows)
}

func newExportCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Export the audit log to standard output as JSON Lines",
		Long: `Writes checkpoints, journals and access records, one JSON object per line. Verify the export offline
with "granary audit verify --from-export". An operator's export contains hashes in place of event
payloads.`,
		Example: `  granary audit export > audit.jsonl
  granary audit export --tenant acme > acme.jsonl`,
	}
	return withAuditScope(
		a,
		cmd,
		func(ctx context.Context, s *cmdutil.Session, out *output.Printer, scope auditScope) error {
			stream, err := exportAudit(ctx, s, scope)
			if err != nil {
				return err
			}
			return cmdutil.ReceiveAll(stream, func(msg *granaryv1.ExportAuditResponse) error {
				_, err := out.Out.Write(msg.GetLines())
				return err
			})
		},
	)
}

func newVerifyCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Verify the integrity of the audit log",
		Long: `Verifies all hash chains against each other and against the signed checkpoints. Verification runs on
the server, or offline with --from-export. The exit code is 1 if it finds a problem.

Verification alone cannot detect a rollback of the entire database. To detect one, store the number
and hash of the latest checkpoint elsewhere and pass them with --expect when you verify an export.`,
		Example: `  granary audit verify
  granary audit verify --tenant acme
  granary audit verify --from-export audit.jsonl --public-key audit-key.pem --expect 42:9f3c…`,
	}
	file := cmd.Flags().String("from-export", "", "verify this `file` from \"granary audit export\" offline")
	keys := cmd.Flags().String("public-key", "",
		"PEM `file` with the public keys that must have signed the checkpoints")
	expect := cmd.Flags().String("expect", "", "`number:hash` of a known checkpoint that the export must contain")
	online := withAuditScope(
		a,
		cmd,
		func(ctx context.Context, s *cmdutil.Session, out *output.Printer, scope auditScope) error {
			r, err := verifyAudit(ctx, s, scope, func(items int64) { out.Notef("verified %d rows", items) })
			if err != nil {
				return err
			}
			if *expect != "" {
				return cmdutil.Usagef(
					"--expect requires --from-export: a server cannot prove that it was not rolled back",
				)
			}
			return printAuditReport(out, r)
		},
	)
	run := online.RunE
	cmd.RunE = func(c *cobra.Command, args []string) error {
		if *file == "" {
			return run(c, args)
		}
		if *keys == "" {
			return cmdutil.Usagef("--from-export requires --public-key: the keys inside an export cannot be trusted")
		}
		return a.RunLocal(func(_ context.Context, out *output.Printer, _ []string) error {
			return verifyExport(out, *file, *keys, *expect)
		})(c, args)
	}
	return cmd
}

// verifyExport verifies an exported audit log offline.
func verifyExport(o *output.Printer, file, keyFile, expect string) error {
	text, err := os.ReadFile(keyFile)
	if err != nil {
		return &cmdutil.Failure{Message: "cannot read the public key: " + err.Error(), Cause: err}
	}
	keys, err := auditchain.ParsePublicKeys(text)
	if err != nil {
		return &cmdutil.Failure{Message: keyFile + ": " + err.Error(), Cause: err}
	}
	f, err := os.Open(file)
	if err != nil {
		return &cmdutil.Failure{Message: "cannot read the export: " + err.Error(), Cause: err}
	}
	v, err := auditchain.Read(f, keys)
	if err = errors.Join(err, f.Close()); err != nil {
		return &cmdutil.Failure{Message: file + ": " + err.Error(), Cause: err}
	}
	if expect != "" {
		v.Expect(expect)
	}
	r := &granaryv1.AuditReport{
		MoreProblems:       v.More,
		Journals:           v.Journals,
		Events:             v.Events,
		Streams:            v.Streams,
		Accesses:           v.Accesses,
		Checkpoints:        v.Checkpoints,
		Uncovered:          v.Uncovered,
		LastCheckpoint:     v.Last,
		LastCheckpointHash: v.LastHash,
	}
	if v.Last > 0 {
		r.LastCheckpointTime = timestamppb.New(v.LastTime)
	}
	if r.Retired, r.FirstCheckpoint = v.Retired, v.First; v.First > 0 {
		r.FirstCheckpointTime = timestamppb.New(v.FirstTime)
	}
	for _, p := range v.Problems {
		r.Problems = append(r.Problems, &granaryv1.AuditProblem{Chain: p.Chain, Sequence: p.Seq, What: p.What})
	}
	for _, e := range v.Erased {
		r.Erasures = append(r.Erasures, &granaryv1.AuditErasure{Chain: e.Chain, Sequence: e.Seq})
	}
	return printAuditReport(o, r)
}

// printAuditReport prints a verification report, and returns an error if it lists problems.
func printAuditReport(o *output.Printer, r *granaryv1.AuditReport) error {
	err := o.Show(r, nil, func() { printAuditReportText(o, r) })
	if n := len(r.GetProblems()) + int(r.GetMoreProblems()); err == nil && n > 0 {
		return fmt.Errorf("audit log verification failed: %d problems", n)
	}
	return err
}

func printAuditReportText(o *output.Printer, r *granaryv1.AuditReport) {
	for _, p := range r.GetProblems() {
		o.Printf("%s\n", o.Paint(output.Red, output.OneLine(fmt.Sprintf("%s %d: %s",
			p.GetChain(), p.GetSequence(), p.GetWhat()))))
	}
	if len(r.GetProblems()) == 0 {
		o.Printf("%s\n", o.Paint(output.Green, "the audit log is intact"))
	}
	last := "-"
	if r.GetLastCheckpoint() > 0 {
		last = fmt.Sprintf("%d:%x at %s",
			r.GetLastCheckpoint(), r.GetLastCheckpointHash(), output.Time(r.GetLastCheckpointTime()))
	}
	pairs := [][2]string{
		{
			"journals",
			fmt.Sprint(r.GetJournals()),
		},
		{"events", fmt.Sprint(r.GetEvents())},
		{"access streams", fmt.Sprint(r.GetStreams())},
		{"calls", fmt.Sprint(r.GetAccesses())},
		{"checkpoints", fmt.Sprint(r.GetCheckpoints())},
		{"after the last checkpoint", fmt.Sprint(r.GetUncovered())},
		{"last checkpoint", last},
	}
	if r.GetRetired() > 0 || r.GetFirstCheckpoint() > 1 {
		pairs = append(pairs, [2]string{"calls past retention", fmt.Sprint(r.GetRetired())},
			[2]string{"verified from checkpoint", fmt.Sprintf("%d at %s",
				r.GetFirstCheckpoint(), output.Time(r.GetFirstCheckpointTime()))})
	}
	for _, at := range r.GetLaterLives() {
		pairs = append(pairs, [2]string{"later tenant with this name", "--life " + incarnationText(at)})
	}
	for _, e := range r.GetErasures() {
		pairs = append(pairs, [2]string{"erased", fmt.Sprintf("%s up to %d", e.GetChain(), e.GetSequence())})
	}
	o.Pairs(nil, pairs)
}

// incarnationText formats the time that identifies a tenant's incarnation as a value for --life.
func incarnationText(at *timestamppb.Timestamp) string { return at.AsTime().Format(time.RFC3339Nano) }

func newCheckpointCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "checkpoint",
		Short: "Create a signed checkpoint and print its number and hash",
		Long: `Signs a checkpoint if anything changed since the last one, then prints the latest checkpoint as
number:hash. Store it outside Granary to detect a rollback of the database later.`,
		Example: `  granary audit checkpoint
  granary audit checkpoint --tenant acme --json`,
	}
	return withAuditScope(
		a,
		cmd,
		func(ctx context.Context, s *cmdutil.Session, out *output.Printer, scope auditScope) error {
			c, err := createCheckpoint(ctx, s, scope)
			return out.Show(c, err, func() { out.Printf("%d:%x\n", c.GetNumber(), c.GetHash()) })
		},
	)
}

func newKeyCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "key",
		Short:   "Print the public keys that verify checkpoints",
		Example: "  granary audit key > audit-key.pem",
	}
	return withAuditScope(
		a,
		cmd,
		func(ctx context.Context, s *cmdutil.Session, out *output.Printer, scope auditScope) error {
			c, err := createCheckpoint(ctx, s, scope)
			if err != nil {
				return err
			}
			out.Printf("%s", c.GetPublicKeys())
			return nil
		},
	)
}
