-- Has a row while the server is paused, see journal.Pause.

-- +goose Up

CREATE TABLE cluster_pause (
    one    INTEGER NOT NULL PRIMARY KEY CHECK (one = 1),
    reason TEXT    NOT NULL,
    since  INTEGER NOT NULL
) STRICT;
