// Package doctor implements "granary doctor".
package doctor

import (
	"context"
	"errors"
	"strings"

	"connectrpc.com/connect/v2"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewCmd returns the command "granary doctor".
func NewCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithCredentialFlags(&cobra.Command{
		Use:   "doctor",
		Short: "Check a running cluster or a configuration, and name the fixes (operator)",
		Long: `Has every node test its database, bucket, Redis, Qdrant, models, LLM, OCR, transcription, issuers, certificates, clock,
disk and ports, and checks versions, health and tenants' limits and identity providers. With --config, it
tests that file on this machine and needs no server.
The exit code is 1 if there is an error; warnings do not count.`,
		Example: `  granary doctor
  granary doctor --config /etc/granary/granary.yaml
  granary doctor --bundle support.zip`,
		Args: cobra.NoArgs,
	}, cmdutil.OperatorCredential())
	config := cmd.Flags().String("config", "", "check this configuration `file` instead of a running server")
	dev := cmd.Flags().Bool("dev", false, "check the configuration as granary serve --dev would use it")
	bundle := cmd.Flags().String("bundle", "",
		"also write a ZIP `file` for a bug report, without secrets or document text")
	offline := a.RunLocal(func(ctx context.Context, out *output.Printer, _ []string) error {
		if a.Env.CheckConfig == nil {
			return cmdutil.Usagef("--config needs a program that includes the server")
		}

		var data string
		if cmd.Flags().Changed("data") {
			data = a.Flags.DataDir
		}
		findings, files := a.Env.CheckConfig(ctx, *config, data, *dev)
		return report(ctx, out, &granaryv1.DiagnoseResponse{Findings: findings}, *bundle, func() map[string][]byte {
			return files
		})
	})
	online := a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
		res, err := cmdutil.Call(ctx, s, s.Doctor.Diagnose, &granaryv1.DiagnoseRequest{ClientTime: timestamppb.Now()})
		if cmdutil.IsDialError(err) {
			out.Notef("if the server does not start, run on its machine: granary doctor --config FILE")
		}
		rpcErr, isRPC := errors.AsType[*connect.Error](err)
		if isRPC && cmdutil.DetailsOf(rpcErr).Reason == apierror.ReasonAuditUnavailable {
			res, err = auditFailure(rpcErr.Message()), nil
		}
		if err != nil {
			return err
		}
		return report(ctx, out, res, *bundle, func() map[string][]byte { return collect(ctx, s, out, res) })
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("config") || *dev {
			return offline(cmd, args)
		}
		return online(cmd, args)
	}
	cmd.AddCommand(newProfileCmd(a))
	return cmd
}

// auditFailure is the diagnosis of a node that cannot write its audit log. It rejects all calls, also this one.
func auditFailure(cause string) *granaryv1.DiagnoseResponse {
	return &granaryv1.DiagnoseResponse{Findings: []*granaryv1.Finding{{
		Check:    "audit",
		Severity: granaryv1.FindingSeverity_FINDING_SEVERITY_ERROR,
		Message:  "nothing else was checked: " + cause,
		Fix:      "Free space on the disk of the node's data directory, and run granary doctor --config FILE there.",
	}}}
}

// report prints the findings, writes the bundle if one was requested, and fails if a finding is an error.
func report(
	ctx context.Context,
	out *output.Printer,
	res *granaryv1.DiagnoseResponse,
	bundle string,
	files func() map[string][]byte,
) error {
	if err := out.Show(res, ctx.Err(), func() { printFindings(out, res) }); err != nil {
		return err
	}
	if bundle != "" {
		if err := writeBundle(ctx, bundle, res, files()); err != nil {
			return err
		}
		out.Notef("wrote %s; it has names of hosts, tenants and knowledge bases, but no secrets or document text",
			bundle)
	}
	counts := make(map[granaryv1.FindingSeverity]int)
	for _, f := range res.GetFindings() {
		counts[f.GetSeverity()]++
	}
	failed := counts[granaryv1.FindingSeverity_FINDING_SEVERITY_ERROR]
	warnings := counts[granaryv1.FindingSeverity_FINDING_SEVERITY_WARNING]
	summary := output.Plural(failed, "error") + ", " + output.Plural(warnings, "warning")
	if failed > 0 {
		return &cmdutil.Failure{Message: summary}
	}
	out.Notef("%s", summary)
	return nil
}

func printFindings(out *output.Printer, res *granaryv1.DiagnoseResponse) {
	for _, f := range res.GetFindings() {
		label, where := out.Paint(output.Green, "ok     "), ""
		switch f.GetSeverity() {
		case granaryv1.FindingSeverity_FINDING_SEVERITY_WARNING:
			label = out.Paint(output.Yellow, "warning")
		case granaryv1.FindingSeverity_FINDING_SEVERITY_ERROR:
			label = out.Paint(output.Red, "error  ")
		}
		if n := len(f.GetNodes()); n > 0 && n < len(res.GetVersions()) {
			where = " (on " + strings.Join(f.GetNodes(), ", ") + ")"
		}
		out.Printf("%s  %-13s  %s\n", label, output.OneLine(f.GetCheck()), output.OneLine(f.GetMessage()+where))
		if f.GetFix() != "" {
			out.Printf("%22s  %s\n", "fix:", out.Paint(output.Bold, output.OneLine(f.GetFix())))
		}
	}
}
