package cmdutil

import (
	"errors"
	"os"
	"testing"

	"granary.dev/granary/cmd/internal/login"
)

// A login to a remote server does not cause the local development token to be sent there.
func TestALoginElsewhereGetsNoDevelopmentToken(t *testing.T) {
	config, folder := t.TempDir(), t.TempDir()
	t.Chdir(folder)
	if err := errors.Join(
		os.Mkdir("data", 0o700),
		os.WriteFile("data/dev-operator-token", []byte("s3cret-dev"), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	known := login.Logins{
		Server:  "https://kb.example.com",
		Servers: map[string]login.Tokens{"https://kb.example.com": {Tenant: "t"}},
	}
	if err := known.Write(login.Path(config)); err != nil {
		t.Fatal(err)
	}
	a := &App{
		Env:   Env{ConfigDir: func() (string, error) { return config, nil }}.withDefaults(),
		Flags: Flags{DataDir: DefaultDataDir},
	}
	server, err := a.ServerURL()
	if err != nil {
		t.Fatal(err)
	}
	got, err := a.findToken(OperatorCredential(), server)
	if err != nil || got.Text != "" ||
		got.note() != "no token was sent: GRANARY_OPERATOR_TOKEN is not set and you are not logged in to https://kb.example.com; log in: granary login --operator" {
		t.Errorf("%+v, %v", got, err)
	}
}
