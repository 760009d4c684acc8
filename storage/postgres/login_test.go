//go:build unix

package postgres

import (
	"errors"
	"io/fs"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
)

func TestEachNewConnectionUsesTheCurrentPassword_H4(t *testing.T) {
	t.Parallel()
	var password atomic.Value
	password.Store(Secret(shared.Server(t).Password()))
	s, err := Open(t.Context(), Config{
		URL:   Secret(shared.Database(t)),
		Login: func() (Secret, Secret) { return "", password.Load().(Secret) },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()

	for _, next := range []string{"wrong", shared.Server(t).Password()} {
		password.Store(Secret(next))
		s.leases.Reset()
		pooled := s.leases.Ping(t.Context())
		conn, apart := s.leases.connectApart(t.Context())
		if apart == nil {
			_ = conn.Close(t.Context())
		}

		if isWrong := next == "wrong"; (pooled != nil) != isWrong || (apart != nil) != isWrong {
			t.Errorf("wrong password: %v; in the pool: %v; apart: %v", isWrong, pooled, apart)
		}
	}
}

func TestOnlyTheCredentialsOfAURLRotate_H4(t *testing.T) {
	for next, want := range map[string]bool{
		"postgres://b:sesame@db/granary?sslmode=require":   true,
		"postgres://a:sesame@other/granary":                false,
		"postgres://a:sesame@db:1/granary":                 false,
		"postgres://a:sesame@db/other":                     false,
		"postgres://a:sesame@db/granary?search_path=other": false,
		"postgres://a:sesame":                              false,
	} {
		err := CheckRotation("postgres://a:old@db/granary", next)
		if (err == nil) != want || err != nil && strings.Contains(err.Error(), "sesame") {
			t.Errorf("%s: %v", next, err)
		}
	}
}

func TestAMissingCAFileIsNotAMalformedURL_H4(t *testing.T) {
	_, err := parseURL(
		"postgres://a:sesame@db/granary?sslmode=verify-full&sslrootcert=" + url.QueryEscape(t.TempDir()+"/ca"),
	)
	if !errors.Is(err, fs.ErrNotExist) || strings.Contains(err.Error(), "sesame") {
		t.Error(err)
	}
}
