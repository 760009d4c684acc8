-- Detects copies of the database and rewinds, see docs/design/recovery.md.

-- +goose Up

-- The server on which the cluster last ran. A copy carries the original's row.
CREATE TABLE cluster_home (
    one      boolean NOT NULL PRIMARY KEY DEFAULT true CHECK (one),
    database text    NOT NULL,
    timeline bigint  NOT NULL,
    started  text    NOT NULL,
    address  text    NOT NULL,
    parent   text    NOT NULL, -- the cluster id before the cluster was paused as a copy, or ''
    restored boolean NOT NULL, -- that copy was a dump of a running cluster
    diverged timestamptz       -- the first failover or restore; revisions may repeat from then on
);

-- One row for each open store. A database that went back in time has an older beat.
CREATE TABLE node_heartbeat (
    id     text        COLLATE "C" NOT NULL PRIMARY KEY,
    beat   bigint      NOT NULL,
    server text        NOT NULL,
    at     timestamptz NOT NULL
) WITH (fillfactor = 50, autovacuum_vacuum_scale_factor = 0.05);

-- What nodes found missing after a rewind, until an operator acknowledges it.
CREATE TABLE rewind_reports (
    id       text        COLLATE "C" NOT NULL PRIMARY KEY, -- the heartbeat that noticed
    reported timestamptz NOT NULL DEFAULT clock_timestamp(),
    report   jsonb       NOT NULL
);
