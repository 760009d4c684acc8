package doc

import (
	"cmp"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
)

// checkSyncFlags rejects the flags of "granary sync" that one of its sources would lose.
func checkSyncFlags(cmd *cobra.Command, warnings *cmdutil.Warnings, hasFolders, hasSites bool) (err error) {
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			err = cmp.Or(err, checkSyncFlag(f.Name, warnings, hasFolders, hasSites))
		}
	})
	return err
}

// checkSyncFlag names the flags that may come with a website, so that a new flag fails until it is implemented there.
func checkSyncFlag(name string, warnings *cmdutil.Warnings, hasFolders, hasSites bool) error {
	switch name {
	case "allow", "require", "deny", "rule", "dry-run", "force", "wait", "yes":
		return nil

	case "every", "max-pages":
		if !hasSites {
			return cmdutil.Usagef("--every and --max-pages apply only to websites: the server cannot read your folders")
		}

	case "no-rule":
		if hasFolders {
			return cmdutil.Usagef("--no-rule applies only to websites; for a file, run: granary doc set-access --none")
		}

	// These say how files are read and sent, so a website beside a folder loses nothing.
	case "type", "on-duplicate", "origin", "no-recursive", "images", "recordings", "wait-final":
		if !hasFolders {
			return cmdutil.Usagef("--%s applies only to folders", name)
		}

	case "date", "concurrency":
		if hasSites {
			warnings.Printf("--%s has no effect on websites", name)
		}

	// The others may restrict: an expiry does, and so does metadata that the filter of a key tests.
	default:
		if hasSites {
			return cmdutil.Usagef("--%s applies only to folders; sync websites in a command without it", name)
		}
	}
	return nil
}
