-- Has a row while the cluster is paused, see journal.Pause.

-- +goose Up

CREATE TABLE cluster_pause (
    one    boolean     NOT NULL PRIMARY KEY DEFAULT true CHECK (one),
    reason text        NOT NULL,
    since  timestamptz NOT NULL DEFAULT clock_timestamp()
);
