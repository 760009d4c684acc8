// Package backup implements "granary backup". It is the only part of the command line that opens a store:
// verifying a backup and restoring it into an empty store need no server.
package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/sealed"
)

// NewCmd returns the command "granary backup".
func NewCmd(a *cmdutil.App) *cobra.Command {
	cmd := cmdutil.Group(&cobra.Command{
		Use:   "backup",
		Short: "Back up, restore and migrate a server (operator)",
		Long: `A backup has everything that a server or cluster stores. Its format is the same for the
embedded store and PostgreSQL, so a restore also migrates between them. Tenant content stays
encrypted: keep the master key, and store it apart from the backups.`,
		Example: `  granary backup create granary.backup
  granary backup list /mnt/backup
  granary backup verify granary.backup
  granary backup restore granary.backup --master-key-file master.key --data /var/lib/granary`,
	})
	cmd.AddCommand(newCreateCmd(a), newRunCmd(a), newListCmd(a), newVerifyCmd(a), newRestoreCmd(a), newReplayCmd(a))
	return cmd
}

func newCreateCmd(a *cmdutil.App) *cobra.Command {
	req := &granaryv1.StreamBackupRequest{}
	server := &serverConfig{env: a.Env}
	cmd := a.WithCredentialFlags(&cobra.Command{
		Use:   "create FILE",
		Short: "Back up a running server or cluster",
		Long: `Writes a consistent snapshot with every write that was acknowledged before the command started.
Writes continue meanwhile. FILE is created or replaced only after the backup is complete and its
checksums match. Use - for standard output. Requires an operator token.` + bucketHelp,
		Example: "  granary backup create granary.backup",
		Args:    cmdutil.ExactArgs("FILE"),
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, out *output.Printer, args []string) error {
			var summary *backup.Summary
			download := func(to io.Writer) (err error) {
				summary, err = downloadBackup(ctx, s, out, req, to)
				return backupFailure(err)
			}
			file, err := server.locate(args[0])
			switch info, statErr := os.Stat(args[0]); {
			case err != nil:
			case args[0] == "-" && out.TTY:
				return cmdutil.Usagef("standard output is a terminal; redirect it or name a file")
			case args[0] == "-":
				err = download(out.Out)
				out.Out = out.Err
			case statErr == nil && !info.Mode().IsRegular():
				return cmdutil.Usagef("%s is not a regular file; use - to write to standard output", args[0])
			default:
				err = file.write(ctx, download)
			}
			if err != nil {
				return err
			}
			return printBackupSummary(out, summary, "the backup is complete")
		}),
	}, cmdutil.OperatorCredential())
	cmd.Flags().BoolVar(&req.Ledger, "ledger", false, "write only the journals and receipts, for granary backup replay")
	server.addFlag(cmd, "the bucket's settings")
	return cmd
}

// downloadBackup verifies a backup while it writes it.
func downloadBackup(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	req *granaryv1.StreamBackupRequest,
	to io.Writer,
) (*backup.Summary, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.Backups.StreamBackup(ctx, req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }()

	bar := out.NewByteBar("backing up", 0, io.TeeReader(&messageReader{receive: func() ([]byte, error) {
		msg, err := stream.Receive()
		return msg.GetData(), err
	}}, to))
	defer bar.Close()

	r, err := backup.NewReader(bar)
	if err != nil {
		return nil, err
	}

	bar.Total = r.Header.EstimatedBytes
	return backup.Verify(ctx, r, nil)
}

// messageReader reads the data of a stream's messages.
type messageReader struct {
	receive func() ([]byte, error)
	rest    []byte
}

func (r *messageReader) Read(p []byte) (n int, err error) {
	for len(r.rest) == 0 {
		if r.rest, err = r.receive(); errors.Is(err, io.EOF) {
			return 0, io.EOF // the stream wraps io.EOF, but io.Reader must return it bare
		} else if err != nil {
			return 0, err
		}
	}
	n = copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func newVerifyCmd(a *cmdutil.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify FILE",
		Short: "Check a backup and list what it holds",
		Long: `Reads the whole backup and checks its checksums. It needs no server. With the master key, it also
checks that the key fits and that nobody has altered the file deliberately. Use - for standard input.` +
			configHelp + bucketHelp,
		Example: "  granary backup verify granary.backup\n  granary backup verify granary.backup --master-key-file master.key",
		Args:    cmdutil.ExactArgs("FILE"),
	}
	key := addKeyFlags(cmd)
	server := &serverConfig{env: a.Env}
	server.addFlag(cmd, "the backups' folder and the master key")
	cmd.Flags().BoolVar(&a.Flags.JSON, "json", false, "print the summary as JSON")
	cmd.RunE = a.RunLocal(func(ctx context.Context, out *output.Printer, args []string) error {
		keys, err := key.keyring(server)
		if err != nil {
			return backupFailure(err)
		}
		file, err := server.find(args[0])
		if err != nil {
			return err
		}
		var summary *backup.Summary
		if args[0] == "-" {
			summary, err = verifyStream(ctx, a.Env.Stdin, keys)
		} else {
			summary, err = verifyFile(ctx, out, file, keys)
		}
		if err != nil {
			return backupFailure(err)
		}
		if !summary.Authenticated {
			return printBackupSummary(out, summary,
				"the backup is intact; pass --master-key-file to check the key and the signature too")
		}
		return printBackupSummary(out, summary, "the backup is intact and authentic, and the master key fits")
	})
	return cmd
}

func verifyFile(
	ctx context.Context,
	out *output.Printer,
	file backupLocation,
	keys *sealed.BackupKeyring,
) (summary *backup.Summary, err error) {
	err = file.read(ctx, out, "verifying", func(r *backup.Reader) error {
		summary, err = verify(ctx, r, keys)
		return err
	})
	return summary, err
}

func verifyStream(ctx context.Context, in io.Reader, keys *sealed.BackupKeyring) (*backup.Summary, error) {
	r, err := backup.NewReader(in)
	if err != nil {
		return nil, err
	}
	return verify(ctx, r, keys)
}

func verify(ctx context.Context, r *backup.Reader, keys *sealed.BackupKeyring) (*backup.Summary, error) {
	if keys == nil {
		return backup.Verify(ctx, r, nil)
	}
	return backup.Verify(ctx, r, keys)
}

// reasonTargetNotEmpty is reported only by the CLI.
const reasonTargetNotEmpty = "TARGET_NOT_EMPTY"

// backupFailure adds a stable reason and hints to the errors of reading a backup.
func backupFailure(err error) error {
	f := &cmdutil.Failure{Cause: err}
	switch {
	case errors.Is(err, backup.ErrInvalid), errors.Is(err, backup.ErrNewer), errors.Is(err, storeapi.ErrCorrupt):
		f.Reason = apierror.ReasonBackupInvalid
		f.Message = strings.TrimPrefix(err.Error(), backup.ErrInvalid.Error()+": ")
	case errors.Is(err, sealed.ErrMasterKey):
		f.Reason = apierror.ReasonMasterKeyMissing
		f.Message = "wrong master key: " + strings.TrimPrefix(err.Error(), sealed.ErrMasterKey.Error()+": ")
		f.Notes = []string{
			"use the master key that the server had when the backup was taken; a key file can list several, one per line",
		}
	case errors.Is(err, backup.ErrNotEmpty):
		f.Reason, f.Message = reasonTargetNotEmpty, err.Error()
		f.Notes = []string{
			"restore into an empty directory or database; to restore into a running server, use --tenant or --kb",
		}
	default:
		return err
	}

	return f
}

// printBackupSummary prints the contents of a backup, followed by verdict.
func printBackupSummary(o *output.Printer, s *backup.Summary, verdict string) error {
	if o.JSON {
		return o.JSONValue(s)
	}

	keys := strings.Join(s.MasterKeyIDs, ", ")
	if s.KMS != "" {
		keys += " (wrapped by " + s.KMS + ")"
	}

	o.Printf(
		"created:     %s\nserver:      granary %s, %s store\nsize:        %s\nmaster keys: %s\ntenants:     %d\n\n",
		s.Created.Format(
			time.RFC3339,
		),
		output.OneLine(s.ServerVersion),
		output.OneLine(s.Store),
		output.SizeWithUnit(o, s.Bytes),
		output.OneLine(keys),
		len(s.Tenants),
	)
	var rows [][]output.Cell
	for _, t := range s.Tenants {
		rows = append(
			rows,
			output.Cells(
				output.OneLine(t.ID),
				fmt.Sprint(t.Documents),
				fmt.Sprint(t.Chunks),
				fmt.Sprint(t.Vectors),
				o.Size(t.SourceBytes),
				fmt.Sprint(
					t.AuditRecords,
				),
				fmt.Sprint(t.Receipts),
				output.Dash(output.OneLine(strings.Join(t.KnowledgeBases, ","))),
			),
		)
	}

	if len(rows) > 0 {
		o.Table(
			[]string{"TENANT", "DOCUMENTS", "CHUNKS", "VECTORS", "SOURCES", "AUDIT", "RECEIPTS", "KNOWLEDGE BASES"},
			rows,
		)
		o.Printf("\n")
	}

	if s.Ledger {
		verdict = strings.Replace(verdict, "backup", "ledger", 1) + "; it has no documents, and cannot be restored"
	}

	o.Printf("%s\n", verdict)
	return nil
}
