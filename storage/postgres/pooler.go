package postgres

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// connConfig returns the configuration to connect with, once pc has all its settings. A pooler does not forward
// startup parameters, so behind one they become the first statement of each session.
func (c Config) connConfig(pc *pgxpool.Config) *pgx.ConnConfig {
	if !c.isPooled {
		return pc.ConnConfig
	}

	config := pc.ConnConfig.Copy()
	settings := parseOptions(config.RuntimeParams["options"])
	for name, value := range config.RuntimeParams {
		if name != "options" {
			settings = append(settings, sessionSetting{name, value})
		}
	}
	config.RuntimeParams = map[string]string{"application_name": config.RuntimeParams["application_name"]}

	config.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		ctx, cancel := context.WithTimeout(ctx, config.ConnectTimeout)
		defer cancel()

		var batch pgconn.Batch
		for _, s := range settings {
			args := [][]byte{[]byte(s.name), []byte(s.value)}
			batch.ExecParams(`SELECT set_config($1, $2, false)`, args, nil, nil, nil)
		}
		return conn.ExecBatch(ctx, &batch).Close()
	}
	return config
}

type sessionSetting struct{ name, value string }

var (
	optionSetting = regexp.MustCompile(`(?s)(?:^|\s)(?:-c\s*|--)([^\s=]+)=((?:\\.|[^\s\\])*)`)
	optionEscape  = regexp.MustCompile(`(?s)\\(.)`)
)

// parseOptions returns the settings of the startup parameter options, in their order.
func parseOptions(options string) (settings []sessionSetting) {
	for _, m := range optionSetting.FindAllStringSubmatch(options, -1) {
		name := strings.ReplaceAll(m[1], "-", "_")
		settings = append(settings, sessionSetting{name, optionEscape.ReplaceAllString(m[2], "$1")})
	}
	return settings
}

// checkSessionMode returns ErrPooler unless each client of the pooler keeps a server process to itself. It sets
// nothing, because a transaction pooler would pass that on to its other clients.
func (c Config) checkSessionMode(ctx context.Context) error {
	pc, err := c.parse()
	if err != nil {
		return err
	}
	clear(pc.ConnConfig.RuntimeParams)

	var clients [2]*pgx.Conn
	for i := range clients {
		if clients[i], err = pgx.ConnectConfig(ctx, pc.ConnConfig); err != nil {
			return fmt.Errorf("postgres: connect: %w", readError(ctx, err))
		}
		defer func() { _ = clients[i].Close(ctx) }() // read-only
	}

	// A pooler that reuses the last process gives both clients the same. One that rotates them changes a client's.
	var pids [2]int
	for _, i := range []int{0, 0, 1, 0, 1, 1, 0, 1} {
		var pid int
		if err := clients[i].QueryRow(ctx, `SELECT pg_backend_pid()`, pgx.QueryExecModeExec).Scan(&pid); err != nil {
			return fmt.Errorf("postgres: examine the pooler: %w", readError(ctx, err))
		}
		if pid == pids[1-i] || pids[i] != 0 && pid != pids[i] {
			return ErrPooler
		}
		pids[i] = pid
	}
	return nil
}
