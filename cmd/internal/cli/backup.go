package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/sealed"
)

func (a *app) backupCommand() *cobra.Command {
	cmd := a.group(&cobra.Command{
		Use:   "backup",
		Short: "Back up, restore and migrate a server (operator)",
		Long: `A backup is one file with everything that a server or cluster stores. Its format is the same for the
embedded store and PostgreSQL, so a restore also migrates between them. Tenant content stays
encrypted: keep the master key, and store it apart from the backups.`,
		Example: `  granary backup create granary.backup
  granary backup verify granary.backup
  granary backup restore granary.backup --master-key-file master.key --data /var/lib/granary`,
	})
	cmd.AddCommand(a.backupCreate(), a.backupVerify(), a.backupRestore())
	return cmd
}

func (a *app) backupCreate() *cobra.Command {
	return a.clientWith(&cobra.Command{
		Use:   "create FILE",
		Short: "Back up a running server or cluster",
		Long: `Writes a consistent snapshot with every write that was acknowledged before the command started.
Writes continue meanwhile. FILE is created or replaced only after the backup is complete and its
checksums match. Use - for standard output. Requires an operator token.` + bucketHelp,
		Example: "  granary backup create granary.backup",
		Args:    exactArgs("FILE"),
		RunE: a.operate(func(ctx context.Context, s *session, out *output, args []string) error {
			var summary *backup.Summary
			download := func(to io.Writer) (err error) {
				summary, err = downloadBackup(ctx, s, out, to)
				return backupFailure(err)
			}
			file, err := locateBackup(a.env, args[0])
			switch info, statErr := os.Stat(args[0]); {
			case err != nil:
			case args[0] == "-" && out.tty:
				return usagef("standard output is a terminal; redirect it or name a file")
			case args[0] == "-":
				err = download(out.out)
				out.out = out.err
			case statErr == nil && !info.Mode().IsRegular():
				return usagef("%s is not a regular file; use - to write to standard output", args[0])
			default:
				err = file.write(ctx, download)
			}
			if err != nil {
				return err
			}
			return out.backupSummary(summary, "the backup is complete")
		}),
	}, operatorCredential())
}

// downloadBackup verifies a backup while it writes it.
func downloadBackup(ctx context.Context, s *session, out *output, to io.Writer) (*backup.Summary, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.backups.StreamBackup(ctx, &granaryv1.StreamBackupRequest{})
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }()
	bar := out.newByteBar("backing up", 0, io.TeeReader(&messageReader{receive: func() ([]byte, error) {
		msg, err := stream.Receive()
		return msg.GetData(), err
	}}, to))
	defer bar.close()
	r, err := backup.NewReader(bar)
	if err != nil {
		return nil, err
	}
	bar.total = r.Header.EstimatedBytes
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
			return 0, io.EOF // the stream wraps it
		} else if err != nil {
			return 0, err
		}
	}
	n = copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (a *app) backupVerify() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify FILE",
		Short: "Check a backup and list what it holds",
		Long: `Reads the whole backup and checks its checksums. It needs no server. With the master key, it also
checks that the key fits and that nobody has altered the file deliberately. Use - for standard input.` + bucketHelp,
		Example: "  granary backup verify granary.backup\n  granary backup verify granary.backup --master-key-file master.key",
		Args:    exactArgs("FILE"),
	}
	key := addKeyFlags(cmd)
	cmd.Flags().BoolVar(&a.flags.json, "json", false, "print the summary as JSON")
	cmd.RunE = a.local(func(ctx context.Context, out *output, args []string) error {
		keys, err := key.keyring(a.env)
		if err != nil {
			return backupFailure(err)
		}
		file, err := locateBackup(a.env, args[0])
		if err != nil {
			return err
		}
		var summary *backup.Summary
		if args[0] == "-" {
			summary, err = verifyStream(ctx, a.env.Stdin, keys)
		} else {
			summary, err = verifyFile(ctx, out, file, keys)
		}
		if err != nil {
			return backupFailure(err)
		}
		if !summary.Authenticated {
			return out.backupSummary(summary, "the backup is intact; pass --master-key-file to check the key and the signature too")
		}
		return out.backupSummary(summary, "the backup is intact and authentic, and the master key fits")
	})
	return cmd
}

func verifyFile(ctx context.Context, out *output, file backupLocation, keys *sealed.BackupKeyring) (summary *backup.Summary, err error) {
	err = file.read(ctx, out, "verifying", func(in io.Reader) error {
		summary, err = verifyStream(ctx, in, keys)
		return err
	})
	return summary, err
}

func verifyStream(ctx context.Context, in io.Reader, keys *sealed.BackupKeyring) (*backup.Summary, error) {
	r, err := backup.NewReader(in)
	switch {
	case err != nil:
		return nil, err
	case keys == nil:
		return backup.Verify(ctx, r, nil)
	}
	return backup.Verify(ctx, r, keys)
}

// reasonTargetNotEmpty is reported only by the CLI.
const reasonTargetNotEmpty = "TARGET_NOT_EMPTY"

// backupFailure gives the errors of backup files their stable reasons.
func backupFailure(err error) error {
	f := &failure{cause: err}
	switch {
	case errors.Is(err, backup.ErrInvalid), errors.Is(err, backup.ErrNewer), errors.Is(err, journal.ErrCorrupt):
		f.reason, f.message = kb.ReasonBackupInvalid, strings.TrimPrefix(err.Error(), backup.ErrInvalid.Error()+": ")
	case errors.Is(err, sealed.ErrMasterKey):
		f.reason, f.message = kb.ReasonMasterKeyMissing, "wrong master key: "+strings.TrimPrefix(err.Error(), sealed.ErrMasterKey.Error()+": ")
		f.notes = []string{"use the master key that the server had when the backup was taken; a key file can list several, one per line"}
	case errors.Is(err, backup.ErrNotEmpty):
		f.reason, f.message = reasonTargetNotEmpty, err.Error()
		f.notes = []string{"restore into an empty directory or database; to restore into a running server, use --tenant or --kb"}
	default:
		return err
	}
	return f
}

// backupSummary prints what a backup holds, and then the verdict.
func (o *output) backupSummary(s *backup.Summary, verdict string) error {
	if o.json {
		return o.value(s)
	}
	keys := strings.Join(s.MasterKeyIDs, ", ")
	if s.KMS != "" {
		keys += " (wrapped by " + s.KMS + ")"
	}
	o.printf("created:     %s\nserver:      granary %s, %s store\nsize:        %s\nmaster keys: %s\ntenants:     %d\n\n",
		s.Created.Format(time.RFC3339), oneLine(s.ServerVersion), oneLine(s.Store), o2bytes(o, s.Bytes), oneLine(keys), len(s.Tenants))
	var rows [][]cell
	for _, t := range s.Tenants {
		rows = append(rows, cells(oneLine(t.ID), fmt.Sprint(t.Documents), fmt.Sprint(t.Chunks), fmt.Sprint(t.Vectors), o.bytesText(t.SourceBytes),
			fmt.Sprint(t.AuditRecords), fmt.Sprint(t.Receipts), dash(oneLine(strings.Join(t.KnowledgeBases, ",")))))
	}
	if len(rows) > 0 {
		o.table([]string{"TENANT", "DOCUMENTS", "CHUNKS", "VECTORS", "SOURCES", "AUDIT", "RECEIPTS", "KNOWLEDGE BASES"}, rows)
		o.printf("\n")
	}
	o.printf("%s\n", verdict)
	return nil
}
