package backup

import (
	"os"
	"path/filepath"
	"testing"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
)

func TestRestoreReadsTheDatabaseLoginFromFiles_H4(t *testing.T) {
	file := func(text string) string {
		name := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(name, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	variables := map[string]string{"GRANARY_STORE": "variable", "GRANARY_STORE_FILE": file("file")}
	env := cmdutil.Env{Getenv: func(name string) string { return variables[name] }}

	for want, o := range map[string]*restoreOptions{
		"file":  {},
		"flag":  {store: "flag"},
		"named": {storeFile: file("named")},
		"":      {data: "directory"},
	} {
		o.passwordFile = file("sesame")
		database, err := o.readStore(env)
		if err != nil {
			t.Fatal(err)
		}
		if _, password := database.Login(); string(database.URL) != want || password != "sesame" {
			t.Errorf("got %q with the password %q, want %q", string(database.URL), string(password), want)
		}
	}

	if _, err := (&restoreOptions{storeFile: file("")}).readStore(env); err == nil {
		t.Error("an empty file was accepted")
	}
}
