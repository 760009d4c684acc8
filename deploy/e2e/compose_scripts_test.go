//go:build unix

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// fakeDocker lists the volumes in the file "volumes", and does nothing else. make test-deploy uses a real engine.
const fakeDocker = `#!/bin/sh
[ "$1" != volume ] || cat "$(dirname "$0")/volumes"
`

func TestComposeScriptsKeepAnInstallation_H2_H5(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	source, err := filepath.Abs("..")
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "docker"), []byte(fakeDocker), 0o700)
	}
	if err != nil {
		t.Fatal(err)
	}

	expect := func(want, script string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "GRANARY=" + binary, "SOURCE=" + source}
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("%s\nprinted no %q: %v\n%s", script, want, err, out)
		}
	}

	expect("Sign in", `
		touch volumes
		for release in old new; do
			mkdir -p $release/compose $release/prometheus $release/grafana
			cp "$SOURCE"/compose/*.sh "$SOURCE"/compose/*.yaml $release/compose
		done
		cp old/compose/compose.yaml old/compose/.compose.yaml.released
		echo '# new' >>new/compose/compose.yaml

		printf '# mine\nCOMPOSE_PROJECT_NAME="wiki"' >old/compose/.env
		TENANT=acme old/compose/setup.sh
		echo wiki_postgres >volumes
		echo 'tier: unlimited' >>old/compose/granary.yaml
		old/compose/setup.sh
		cksum old/compose/secrets/nodes/* old/compose/.env old/compose/granary.yaml >before`)

	// New secrets are refused only for the project that has a database.
	expect("has a database already", `! COMPOSE_PROJECT_NAME=wiki new/compose/setup.sh && [ ! -e new/compose/secrets ]`)
	expect("Sign in", `cp -R new other; other/compose/setup.sh`)

	expect("was edited", `echo '# edit' >>old/compose/compose.yaml; ! new/compose/upgrade.sh old/compose`)
	expect("# new", `
		cp old/compose/.compose.yaml.released old/compose/compose.yaml
		new/compose/upgrade.sh old/compose
		cksum old/compose/secrets/nodes/* old/compose/.env old/compose/granary.yaml | diff before -
		tail -n 1 old/compose/compose.yaml`)

	expect("# mine\nCOMPOSE_PROJECT_NAME=\"wiki\"\n", "cat old/compose/.env")
	expect(
		`"tenant":"acme"`,
		`echo "$(cut -d . -f 2 old/compose/secrets/token)==" | tr _- /+ | base64 --decode || true`,
	)
}
