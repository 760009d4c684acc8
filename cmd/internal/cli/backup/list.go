package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/storage/backup"
)

// maxTenantsShown is how many tenants the table names for an installation. --json has all.
const maxTenantsShown = 3

// listing is the output of granary backup list.
type listing struct {
	Location      string          `json:"location"`
	Backups       []backup.Entry  `json:"backups"` // oldest first
	Ledgers       []backup.Entry  `json:"ledgers"` // likewise
	Installations []*installation `json:"installations"`
}

// installation sums up the scheduled files of one store. After the loss of a database, the newest backup in a folder
// may be that of a new and empty store, and this shows which one has the data.
type installation struct {
	ID           string `json:"id"`
	NewestBackup string `json:"newest_backup,omitempty"`
	NewestLedger string `json:"newest_ledger,omitempty"`

	// These describe the newest backup. Tenants is nil if that is unknown.
	Tenants        []string `json:"tenants"`
	KnowledgeBases int      `json:"knowledge_bases"`
}

func newListCmd(a *cmdutil.App) *cobra.Command {
	cmd := cmdutil.WithJSONFlag(a, &cobra.Command{
		Use:   "list [LOCATION]",
		Short: "List the backups in a directory or bucket",
		Long: `Lists the backups in LOCATION, oldest first, and the newest ledger. LOCATION is a directory or
s3://BUCKET/PREFIX, and defaults to backup.directory in --config. The command needs no server, token
or master key, and verifies nothing. A partial backup is being written or was interrupted.

A server that starts with an empty store is a new installation, and never deletes the backups of
another. For each installation, the list shows the newest backup and its tenants.`,
		Example: `  granary backup list /mnt/backup
  granary backup list --config /etc/granary/granary.yaml`,
		Args: cobra.MaximumNArgs(1),
	})
	server := &serverConfig{env: a.Env}
	server.addFlag(cmd, "the backups' folder and the bucket's settings")

	cmd.RunE = a.RunLocal(func(ctx context.Context, out *output.Printer, args []string) error {
		folder, err := server.openFolder(args)
		if err != nil {
			return err
		}
		if b, ok := folder.(backup.Bucket); ok {
			defer b.Client.Close()
		}

		l, err := list(ctx, out, folder)
		if err != nil {
			return fmt.Errorf("list %s: %w", folder, err)
		}
		if out.JSON {
			return out.JSONValue(l)
		}
		l.print(out)
		return nil
	})
	return cmd
}

// openFolder returns the folder that the arguments name, or else backup.directory.
func (s *serverConfig) openFolder(args []string) (backup.Destination, error) {
	location, err := s.chooseFolder(args)
	if err != nil {
		return nil, err
	}

	bucket, prefix, inBucket := s3.ParseURL(location)
	if !inBucket {
		if err := backup.CheckLocalPath(location); err != nil {
			return nil, cmdutil.Usagef("%v", err)
		}
		return backup.Directory{Path: location}, nil
	}

	client, err := s.openBucket(bucket, prefix)
	if err != nil {
		return nil, cmdutil.Usagef("%s: %v", location, err)
	}
	return backup.Bucket{Client: client}, nil
}

func (s *serverConfig) chooseFolder(args []string) (string, error) {
	if len(args) > 0 && args[0] != "" {
		return args[0], nil
	}
	if s.path() == "" {
		return "", cmdutil.Usagef("name a directory or s3://BUCKET/PREFIX, or the server's configuration with --config")
	}

	cfg, err := s.read()
	if err == nil && cfg.BackupDirectory == "" {
		err = cmdutil.Usagef("%s has no backup.directory; name the location, or run this where backups are scheduled",
			s.path())
	}
	return cfg.BackupDirectory, err
}

func list(ctx context.Context, out *output.Printer, folder backup.Destination) (*listing, error) {
	entries, err := backup.Catalog(ctx, folder)
	if err != nil {
		return nil, err
	}

	l := &listing{
		Location:      folder.String(),
		Backups:       []backup.Entry{},
		Ledgers:       []backup.Entry{},
		Installations: []*installation{},
	}
	for _, e := range entries {
		l.add(e)
		if e.Problem != "" {
			out.Notef("warning: cannot read %s", output.OneLine(e.Name+": "+e.Problem))
		}
	}

	for _, in := range l.Installations {
		if err := in.readTenants(ctx, folder); err != nil {
			out.Notef("warning: cannot read %s", output.OneLine(in.NewestBackup+": "+err.Error()))
		}
	}
	return l, ctx.Err()
}

// add takes an entry that is newer than those so far.
func (l *listing) add(e backup.Entry) {
	if e.Kind == backup.KindLedger {
		l.Ledgers = append(l.Ledgers, e)
	} else {
		l.Backups = append(l.Backups, e)
	}
	if e.Installation == "" {
		return
	}

	at := slices.IndexFunc(l.Installations, func(in *installation) bool { return in.ID == e.Installation })
	if at < 0 {
		at, l.Installations = len(l.Installations), append(l.Installations, &installation{ID: e.Installation})
	}

	switch in := l.Installations[at]; {
	case e.IsRestorable():
		in.NewestBackup = e.Name
	case e.Kind == backup.KindLedger:
		in.NewestLedger = e.Name
	}
}

func (in *installation) readTenants(ctx context.Context, folder backup.Folder) error {
	if in.NewestBackup == "" {
		return nil
	}
	tenants, err := backup.PeekTenants(ctx, folder, in.NewestBackup)
	if err != nil {
		return err
	}

	in.Tenants = []string{}
	for _, t := range tenants {
		in.Tenants = append(in.Tenants, t.ID)
		in.KnowledgeBases += len(t.KnowledgeBases)
	}
	return nil
}

func (l *listing) print(out *output.Printer) {
	out.Width = 0 // names are there to be copied, so none is truncated

	var rows [][]output.Cell
	for _, e := range slices.Concat(l.Backups, l.newestLedgers()) {
		var created string
		if !e.Created.IsZero() {
			created = e.Created.UTC().Format(time.RFC3339)
		}
		rows = append(rows, output.Cells(
			output.OneLine(
				e.Name,
			),
			output.Dash(created),
			out.Size(e.Bytes),
			string(e.Kind),
			output.Dash(e.Installation),
		))
	}
	out.List(
		"no backups in "+output.OneLine(l.Location),
		[]string{"NAME", "CREATED", "SIZE", "KIND", "INSTALLATION"},
		rows,
	)

	rows = nil
	for _, in := range l.Installations {
		rows = append(rows, output.Cells(
			in.ID, output.Dash(output.OneLine(in.NewestBackup)), output.DashZero(in.KnowledgeBases), in.someTenants(),
		))
	}
	out.Section([]string{"INSTALLATION", "NEWEST BACKUP", "KNOWLEDGE BASES", "TENANTS"}, rows)

	if n := len(l.Installations); n > 1 {
		out.Notef("%d installations have written here; restore from the one that has your tenants, "+
			"which may not be the newest", n)
	}
}

// newestLedgers returns the newest ledger of each installation, and the newest that was written by hand.
func (l *listing) newestLedgers() (newest []backup.Entry) {
	for _, e := range l.Ledgers {
		newest = slices.DeleteFunc(
			newest,
			func(older backup.Entry) bool { return older.Installation == e.Installation },
		)
		newest = append(newest, e)
	}
	return newest
}

func (in *installation) someTenants() string {
	switch n := len(in.Tenants); {
	case in.Tenants == nil:
		return "unknown"
	case n == 0:
		return "none"
	case n > maxTenantsShown:
		return output.OneLine(
			strings.Join(in.Tenants[:maxTenantsShown], ","),
		) + fmt.Sprintf(
			" and %d more",
			n-maxTenantsShown,
		)
	}
	return output.OneLine(strings.Join(in.Tenants, ","))
}
