package audit

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// NewReceiptCmd returns the command "granary receipt".
func NewReceiptCmd(a *cmdutil.App) *cobra.Command {
	cmd := a.WithClientFlags(cmdutil.Group(&cobra.Command{
		Use:   "receipt",
		Short: "List and verify erasure receipts",
		Long: `Erasing a document or a knowledge base produces a receipt that records who requested it, when, and
how much data was removed. Receipts are signed by the server and can be verified offline.`,
		Example: `  granary receipt list handbook
  granary receipt get 0123456789abcdef0123456789abcdef > receipt.json
  granary receipt key > receipts.pem
  granary receipt verify receipt.json --public-key receipts.pem`,
	}))
	cmd.AddCommand(
		newReceiptListCmd(a),
		newReceiptGetCmd(a),
		newReceiptKeyCmd(a),
		newReceiptVerifyCmd(a),
		newReceiptReplayCmd(a),
	)
	return cmd
}

func newReceiptListCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "list [KB]",
		Short:   "List erasure receipts, oldest first",
		Example: "  granary receipt list\n  granary receipt list handbook --json | jq -r '.receipts[].name'",
		Args:    cobra.MaximumNArgs(1),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			req := &granaryv1.ListErasureReceiptsRequest{PageSize: cmdutil.PageSize}
			if len(args) == 1 {
				req.KnowledgeBase = resource.KBName(args[0])
			}
			all, err := cmdutil.ListAll(ctx, s, s.Erasure.ListErasureReceipts, req)
			return out.Show(all, err, func() {
				var rows [][]output.Cell
				for _, r := range all.GetReceipts() {
					c := r.GetCounts()
					rows = append(
						rows,
						output.Cells(
							strings.TrimPrefix(r.GetName(), kb.ReceiptPrefix),
							output.Time(r.GetCompleteTime()),
							r.GetTarget(),
							r.GetRequestedBy(),
							r.GetReason(),
							fmt.Sprint(c.GetDocuments()),
							fmt.Sprint(c.GetChunks()),
							fmt.Sprint(c.GetVectors()),
							fmt.Sprint(c.GetBlobs()),
						),
					)
				}
				out.List(
					"no erasure receipts",
					[]string{
						"RECEIPT", "ERASED", "TARGET", "BY", "REASON", "DOCUMENTS", "CHUNKS", "VECTORS",
						"SOURCES",
					},
					rows,
				)
			})
		}),
	}
}

func newReceiptGetCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:     "get RECEIPT",
		Short:   "Print a signed erasure receipt",
		Long:    `Prints the receipt as a signed DSSE envelope, to archive or to pass to "granary receipt verify".`,
		Example: "  granary receipt get 0123456789abcdef0123456789abcdef > receipt.json",
		Args:    cmdutil.ExactArgs("RECEIPT"),
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			res, err := cmdutil.Call(ctx, s, s.Erasure.GetErasureReceipt, &granaryv1.GetErasureReceiptRequest{
				Name: kb.ReceiptPrefix + strings.TrimPrefix(args[0], kb.ReceiptPrefix)})
			return out.Show(res, err, func() { out.Printf("%s\n", res.GetReceipt().GetEnvelope()) })
		}),
	}
}

func newReceiptKeyCmd(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use:   "key",
		Short: "Print the public key that verifies receipts",
		Long: `Prints the public key in PEM format. Archive it with your receipts: you need it to verify them
offline.`,
		Example: "  granary receipt key > receipts.pem",
		Args:    cobra.NoArgs,
		RunE: a.Run(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, _ []string) error {
			res, err := cmdutil.Call(ctx, s, s.Erasure.GetReceiptKey, &granaryv1.GetReceiptKeyRequest{})
			return out.Show(res, err, func() { out.Printf("%s", res.GetPublicKey()) })
		}),
	}
}

func newReceiptVerifyCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "verify FILE",
		Short:   "Verify an erasure receipt offline",
		Long:    `Verifies the signature of a receipt and prints its content. Use - as FILE for standard input.`,
		Example: "  granary receipt verify receipt.json --public-key receipts.pem",
		Args:    cmdutil.ExactArgs("FILE"),
	}
	keyFile := cmd.Flags().String("public-key", "", "PEM file with the server's public key (required)")
	cmd.RunE = a.RunLocal(func(_ context.Context, out *output.Printer, args []string) error {
		if *keyFile == "" {
			return cmdutil.Usagef("--public-key is required; get the key with: granary receipt key")
		}
		key, err := readPublicKey(*keyFile)
		if err != nil {
			return &cmdutil.Failure{Message: "cannot read the public key: " + err.Error(), Cause: err}
		}
		data, err := readReceipt(a, args[0])
		if err != nil {
			return &cmdutil.Failure{Message: "cannot read the receipt: " + err.Error(), Cause: err}
		}
		r, err := kb.VerifyReceipt(data, key)
		if err != nil {
			return &cmdutil.Failure{Message: "the receipt is not valid: " + err.Error(), Cause: err}
		}
		printReceipt(out, r)
		return nil
	})
	return cmd
}

// maxReceiptFile is the maximum size of a receipt file, in bytes.
const maxReceiptFile = 1 << 20

func readReceipt(a *cmdutil.App, name string) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(io.LimitReader(a.Env.Stdin, maxReceiptFile))
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, maxReceiptFile))
}

func readPublicKey(path string) (ed25519.PublicKey, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("%s is not a PEM file", path)
	}
	parsed, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	key, ok := parsed.(ed25519.PublicKey)
	if !ok {
		return nil, fmt.Errorf("%s is not an Ed25519 key", path)
	}
	return key, nil
}

func printReceipt(o *output.Printer, r kb.Receipt) {
	pairs := [][2]string{
		{"signature", "valid"},
		{"receipt", r.Name},
		{"erased", r.Target},
		{"uid", r.UID},
		{"tenant", r.Tenant},
		{"requested by", r.RequestedBy},
		{"requested", r.RequestTime.UTC().Format("2006-01-02T15:04:05Z")},
		{"completed", r.CompleteTime.UTC().Format("2006-01-02T15:04:05Z")},
		{"reason", r.Reason},
		{"documents", fmt.Sprint(r.Counts.Documents)},
		{"chunks", fmt.Sprint(r.Counts.Chunks)},
		{"vectors", fmt.Sprint(r.Counts.Vectors)},
		{"sources", fmt.Sprint(r.Counts.Blobs)},
		{"journal entries", fmt.Sprint(r.Counts.Events)},
		{"cached chunks", fmt.Sprint(r.Counts.CachedChunks)},
		{"key destroyed", output.YesNo(r.KeyDestroyed)},
		{"node", r.Node},
	}
	if c := r.Counts; c.Feedback+c.Conversations > 0 {
		pairs = append(
			pairs,
			[2]string{"feedback", fmt.Sprint(c.Feedback)},
			[2]string{"conversations", fmt.Sprint(c.Conversations)},
		)
	}
	o.Pairs(nil, pairs)
}
