package setup

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/cmd/internal/node"
)

// report says what the command has done.
type report struct {
	config         string
	previousConfig string // a copy of what the file had; "": it is new or unchanged
	settings       node.Config
	admin          admin

	hadData         bool
	movedMasterKey  bool
	movedSigningKey bool
	endedDevTokens  bool
}

// print writes the outcome, and then the user's next steps.
func (r *report) print(out io.Writer) error {
	paragraphs := []string{
		strings.Join(r.changes(), "\n"),
		"Back up these keys now, apart from the data. Without the master key, the data is unreadable:\n\n  " +
			strings.Join(r.keyFiles(), "\n  "),
		r.start(),
		r.signIn(),
	}
	_, err := fmt.Fprintln(out, strings.Join(paragraphs, "\n\n"))
	return err
}

func (r *report) changes() []string {
	var lines []string
	addf := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }

	addf("The configuration is in %s.", r.config)
	if r.previousConfig != "" {
		addf("Its previous content is in %s.", r.previousConfig)
	}

	if r.hadData {
		addf("Kept the data in %s.", r.settings.Data)
	} else {
		addf("Created an empty store in %s.", r.settings.Data)
	}
	if r.movedMasterKey {
		addf("Moved the master key from %s.", filepath.Join(r.settings.Data, node.GeneratedMasterKeyFile))
	}
	if r.movedSigningKey {
		addf("Moved the signing key from %s. Its tokens still work.", packagedSigningKey(r.settings))
	}
	if r.endedDevTokens {
		addf("Development tokens no longer work. API keys and passwords still do.")
	}

	if r.admin.isNewTenant {
		addf("Created the tenant %s.", r.admin.tenant)
	}
	if r.admin.isNewTenant && slices.Contains(r.admin.otherTenants, devTenant) {
		addf(
			"Your earlier documents are in the tenant %[1]s. To be its admin, run this command with --tenant %[1]s.",
			devTenant,
		)
	}
	return lines
}

func (r *report) keyFiles() []string {
	files := []string{r.settings.Encryption.MasterKeyFile, r.settings.Auth.KeyFile, r.settings.Audit.KeyFile}
	return slices.DeleteFunc(files, func(path string) bool { return path == "" })
}

func (r *report) start() string {
	if runsInImage() {
		return fmt.Sprintf("Start a container with the same volumes at %s and %s.",
			r.settings.Data, filepath.Dir(r.config))
	}
	return "Start the server:\n\n  granary serve --config " + r.config
}

func (r *report) signIn() string {
	who := fmt.Sprintf("%s, admin of the tenant %s,", r.admin.email, r.admin.tenant)
	link := r.admin.invitation
	if link == nil {
		return fmt.Sprintf("Then %s signs in at:\n\n  %s/console", who, r.settings.PublicURL)
	}
	return fmt.Sprintf("Then %s sets a password with this link. It works once, until %s:\n\n  %s",
		who, link.GetExpireTime().AsTime().Format(time.RFC3339), link.GetUrl())
}
