package postgres

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/stdlib"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/pgtest"
)

// E5: a startup error that retrying cannot fix ends the start, and says what to do.
func TestE5_MissingCreatePrivilegeReportsTheGrantToRun(t *testing.T) {
	srv := dedicatedServer(t, pgtest.Options{})
	for _, statement := range []string{`CREATE ROLE app LOGIN CREATEROLE PASSWORD 'app'`, `CREATE DATABASE kb`} {
		check(t, srv.Do(t.Context(), "postgres", statement))
	}
	url := strings.Replace(srv.URL("kb"), "granary:"+srv.Password(), "app:app", 1)
	_, err := Open(t.Context(), Config{URL: Secret(url)})
	if err == nil || errors.Is(err, storeapi.ErrUnavailable) {
		t.Fatalf("got %v, want an error that ends the start", err)
	}
	_, statement, ok := strings.Cut(err.Error(), "in the database kb: ")
	if !ok {
		t.Fatalf("it does not say what to run: %v", err)
	}
	check(t, srv.Do(t.Context(), "kb", statement))
	openAt(t, url)
}

// A pooler that ignores settings looks like a server that was not sent any.
func TestE5_SessionsWithoutTheirSettingsAreNoticed(t *testing.T) {
	pc, err := Config{URL: Secret(shared.Database(t))}.parse()
	check(t, err)
	for security, want := range map[string]error{"off": nil, "on": ErrPooler} {
		setSession(pc, "row_security", security)
		db := stdlib.OpenDB(*pc.ConnConfig)
		if err := checkSession(t.Context(), db); !errors.Is(err, want) {
			t.Errorf("row_security = %s: %v, want %v", security, err, want)
		}
		check(t, db.Close())
	}
}
