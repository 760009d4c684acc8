package node_test

import (
	"bytes"
	"strings"
	"testing"

	"granary.dev/granary/cmd/internal/cli"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/login"
	"granary.dev/granary/cmd/testkit/nodetest"
)

func TestAMemberLogsInAndOutOnTheCommandLine_M8(t *testing.T) {
	t.Parallel()
	s, config := nodetest.Start(t), t.TempDir()
	s.Join(t, adaAddress, "admin")
	app := s.SetUpSecondFactor(t, "dev", adaAddress)

	run := func(want, input string, args ...string) {
		t.Helper()
		var out bytes.Buffer
		root := cli.Root(cmdutil.Env{
			Stdin:     strings.NewReader(input),
			Stdout:    &out,
			Stderr:    &out,
			Getenv:    func(string) string { return "" },
			ConfigDir: func() (string, error) { return config, nil },
		})
		root.SetArgs(args)
		if code := cli.Execute(t.Context(), root); !strings.Contains(out.String(), want) {
			t.Fatalf("%v: exit code %d without %q: %s", args, code, want, &out)
		}
	}
	password, logIn := nodetest.Password+"\n", []string{"login", s.URL, "--email", adaAddress}

	run("nothing was entered for: Code", password, logIn...)
	run("logged in to "+s.URL+" as "+adaAddress, password+app.NextCode(t)+"\n", logIn...)
	run("this session", "", "account", "show")
	run("Keep these recovery codes", password+app.RecoveryCodes[0], "account", "second-factor", "--new-recovery-codes")
	run(bobAddress+"\t"+s.URL+"/console/invitation#", "Bob <"+bobAddress+">", "member", "invite")
	run("active, second factor", "", "member", "list", "ada")
	run("required: yes", "", "member", "policy", "--require-second-factor")

	saved := ok(login.Read(login.Path(config)))(t).Servers[s.URL].Tenant
	accountOf(t, s.URL, string(saved))
	run("removed the login", "", "logout")
	awaitRejection(t, s.URL, string(saved))
}
