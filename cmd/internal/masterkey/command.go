// Package masterkey implements "granary master-key", which creates and edits the master key file. Nodes only
// read that file.
package masterkey

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"granary.dev/granary/internal/atomicfile"
	"granary.dev/granary/storage/sealed"
)

// usageError reports invalid arguments or flags.
type usageError struct{ error }

// ExitCode returns the exit code for invalid usage, which cli.Execute looks for.
func (usageError) ExitCode() int { return 2 }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// Command returns the command "granary master-key".
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "master-key",
		Short: "Create and rotate master keys for encryption at rest",
		Long: `The master key encrypts (wraps) the data keys of all tenants. Back it up separately from the data:
without it, neither the data nor its backups can be decrypted.

Nodes read it from the file in encryption.master_key_file, or from GRANARY_MASTER_KEY. Each line is
one base64-encoded 32-byte key. The first is the primary key, which encrypts. The others only
decrypt.

To rotate the master key, add a key and copy the file to all nodes. Then make the new key the
primary on all nodes and run "granary cluster keys rotate-master". Remove the old key when no backup
needs it.`,
		Example: `  granary master-key new /etc/granary/master-key
  granary master-key add /etc/granary/master-key
  granary master-key list /etc/granary/master-key
  granary master-key first /etc/granary/master-key 0a1b2c3d
  granary master-key remove /etc/granary/master-key 99887766`,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newCommand(), addCommand(), listCommand(), firstCommand(), removeCommand())
	return cmd
}

func newCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "new [FILE]",
		Short: "Generate a master key",
		Long: `Writes a new master key to FILE, readable only by you, or to standard output. It never overwrites a
file. Back up the key before you store data with it.`,
		Example: `  granary master-key new /etc/granary/master-key`,
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			key, err := sealed.NewMasterKey()
			if err != nil {
				return err
			}
			if len(args) == 0 {
				if _, err := cmd.OutOrStdout().Write(key); err != nil {
					return err
				}
				return remindToBackUp(cmd, "Generated a master key.")
			}
			if _, err := os.Lstat(args[0]); !errors.Is(err, fs.ErrNotExist) {
				return usagef(
					"%s already exists and was not overwritten: data encrypted with it would become unreadable; to rotate the key, use granary master-key add",
					args[0],
				)
			}
			if err := atomicfile.Write(args[0], key, 0o600); err != nil {
				return err
			}
			if err := printKeyIDs(cmd, key); err != nil {
				return err
			}
			return remindToBackUp(cmd, "Wrote a new master key to "+args[0]+".")
		},
	}
}

func addCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "add FILE",
		Short:   "Add a new key to the file, without making it the primary",
		Example: `  granary master-key add /etc/granary/master-key`,
		Args:    cobra.ExactArgs(1),
		RunE: edit(func(lines []string, _ int) ([]string, error) {
			key, err := sealed.NewMasterKey()
			return append(lines, strings.TrimSpace(string(key))), err
		}),
		PostRunE: func(cmd *cobra.Command, args []string) error {
			return remindToBackUp(cmd, "Added a master key to "+args[0]+".")
		},
	}
}

func listCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "list FILE",
		Short:   "List the key ids in a file",
		Example: `  granary master-key list /etc/granary/master-key`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := os.ReadFile(args[0])
			if err != nil {
				return err
			}
			return printKeyIDs(cmd, text)
		},
	}
}

func firstCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "first FILE ID",
		Short:   "Make a key the primary key, which encrypts from now on",
		Example: `  granary master-key first /etc/granary/master-key 0a1b2c3d`,
		Args:    cobra.ExactArgs(2),
		RunE: edit(func(lines []string, at int) ([]string, error) {
			key := lines[at]
			return append([]string{key}, slices.Delete(lines, at, at+1)...), nil
		}),
	}
}

func removeCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "remove FILE ID",
		Short: "Remove a master key that is no longer in use",
		Long: `Check "granary cluster keys list" first. Data keys that are still wrapped by the removed key become
unreadable, and so do backups made before the rotation.`,
		Example: `  granary master-key remove /etc/granary/master-key 99887766`,
		Args:    cobra.ExactArgs(2),
		RunE: edit(func(lines []string, at int) ([]string, error) {
			if at == 0 {
				return nil, usagef("cannot remove the primary key; promote another key with granary master-key first")
			}
			return slices.Delete(lines, at, at+1), nil
		}),
	}
}

// edit returns a RunE that rewrites the key file args[0] with change. at is the index of the key whose id is
// args[1], or -1 without that argument.
func edit(change func(lines []string, at int) ([]string, error)) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		text, err := os.ReadFile(args[0])
		if err != nil {
			return err
		}
		m, err := sealed.FixedMaster(text)
		if err != nil {
			return err
		}
		at := -1
		if len(args) > 1 {
			if at = slices.Index(m.IDs(), args[1]); at < 0 {
				return usagef("%s has no key %s; its keys are %s", args[0], args[1], strings.Join(m.IDs(), ", "))
			}
		}
		var lines []string
		for l := range strings.Lines(string(text)) {
			if l = strings.TrimSpace(l); l != "" && !strings.HasPrefix(l, "#") {
				lines = append(lines, l)
			}
		}
		if lines, err = change(lines, at); err != nil {
			return err
		}
		out := sealed.Secret(strings.Join(lines, "\n") + "\n")
		if err := atomicfile.Write(args[0], out, 0o600); err != nil {
			return err
		}
		return printKeyIDs(cmd, out)
	}
}

// remindToBackUp follows the creation of a key. It writes to standard error, because standard
// output may be the key itself.
func remindToBackUp(cmd *cobra.Command, done string) error {
	_, err := fmt.Fprintln(cmd.ErrOrStderr(), done+`
Back it up now, separately from the data and its backups, for example in a secret manager.
If the key is lost, the data that it encrypts cannot be recovered.`)
	return err
}

// printKeyIDs prints the ids of the keys, never the keys themselves.
func printKeyIDs(cmd *cobra.Command, text sealed.Secret) error {
	m, err := sealed.FixedMaster(text)
	if err != nil {
		return err
	}
	for i, id := range m.IDs() {
		what := "secondary (decrypts only)"
		if i == 0 {
			what = "primary (encrypts and decrypts)"
		}
		if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%s  %s\n", id, what); err != nil {
			return err
		}
	}
	return nil
}
