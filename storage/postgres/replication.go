package postgres

import (
	"context"
	"fmt"
)

// AdviceAsynchronous is the reason of [Advice] about standbys that can lack acknowledged writes.
const AdviceAsynchronous = "REPLICATION_ASYNCHRONOUS"

// AdviseReplication warns if a failover to one of the server's standbys can lose acknowledged
// writes. Without pg_monitor a login sees that a standby exists, but not its sync_state.
func (s *Store) AdviseReplication(ctx context.Context) ([]Advice, error) {
	var standbys, async int
	var names, commit string
	err := queryRowOn(ctx, s.crossTenant(forHealth), `
		SELECT count(*), count(*) FILTER (WHERE r.sync_state = 'async'),
			current_setting('synchronous_standby_names'), current_setting('synchronous_commit')
		FROM pg_stat_replication r
		WHERE r.application_name NOT IN ('pg_basebackup', 'pg_receivewal')
			AND NOT EXISTS (SELECT FROM pg_replication_slots l WHERE l.active_pid = r.pid AND l.slot_type = 'logical')`,
		nil, &standbys, &async, &names, &commit)
	if err != nil || standbys == 0 {
		return nil, err
	}
	const risk = "A failover to an asynchronous standby loses acknowledged writes. "
	a := Advice{
		Reason: AdviceAsynchronous,
		Figure: fmt.Sprintf("%d of %d standbys are asynchronous", standbys, standbys),
	}
	switch {
	case names == "":
		a.Message = risk + "Make a standby synchronous; writes then wait while none is connected."
		a.Statement = "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'; SELECT pg_reload_conf()"
	case commit == "local":
		a.Message = risk + "With synchronous_commit = local, commits wait for no standby. Set it to on."
		a.Statement = "ALTER SYSTEM SET synchronous_commit = on; SELECT pg_reload_conf()"
	case async > 0:
		a.Figure = fmt.Sprintf("%d of %d standbys are asynchronous", async, standbys)
		a.Message = risk + "Promote only standbys that synchronous_standby_names lists."
	default:
		return nil, nil
	}
	return []Advice{a}, nil
}
