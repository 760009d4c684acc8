package postgres

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// parseURL parses a URL, and reads the files that it names. Errors never quote the URL, because a malformed one cannot
// be redacted reliably.
func parseURL(url string) (*pgxpool.Config, error) {
	pc, err := pgxpool.ParseConfig(url)
	if err == nil {
		return pc, nil
	}

	// Even the path is left out: after a mistyped separator, it includes the parameters that follow.
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fmt.Errorf(
			"%w: cannot read a file that the database URL names (sslrootcert, sslcert or sslkey): %w",
			ErrInvalid,
			file.Err,
		)
	}
	return nil, fmt.Errorf("%w: the database URL is malformed, or names an invalid certificate or key "+
		"(not shown, because it may contain a password)", ErrInvalid)
}

// CheckRotation returns an error unless a running node may change from one URL to another. Both must lead to the
// same database, because the nodes of a cluster see the change at different times.
func CheckRotation(previous, next string) error {
	after, err := parseURL(next)
	if err != nil {
		return err
	}
	before, err := parseURL(previous)
	if err != nil {
		return fmt.Errorf("the previous URL: %w", err)
	}

	a, b := &before.ConnConfig.Config, &after.ConnConfig.Config
	if !slices.Equal(hostsOf(a), hostsOf(b)) || a.Database != b.Database ||
		!maps.Equal(a.RuntimeParams, b.RuntimeParams) {
		return errors.New("the database URL has another host, port, database or session setting, which needs a restart")
	}
	return nil
}

func hostsOf(c *pgconn.Config) []hostPort {
	hosts := []hostPort{{c.Host, c.Port}}
	for _, f := range c.Fallbacks {
		hosts = append(hosts, hostPort{f.Host, f.Port})
	}
	return slices.Compact(hosts) // sslmode=prefer lists each host twice
}

// renewLogin gives a new connection the current user, password and certificates.
func (c Config) renewLogin(conn *pgx.ConnConfig) {
	pc, err := c.parse()
	if err != nil {
		// A certificate may be half replaced, so the credentials of the start are worth a try.
		if c.Logger != nil {
			c.Logger.Warn("failed to reload the database's credentials", "error", err)
		}
		return
	}

	current := pc.ConnConfig
	conn.User, conn.Password = current.User, current.Password
	conn.TLSConfig, conn.Fallbacks = current.TLSConfig, current.Fallbacks
}
