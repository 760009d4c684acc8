-- Has a row until the operator has decided on what a restore brought back, see storeapi.Revival.

-- +goose Up

CREATE TABLE restore_revival (
    one     INTEGER NOT NULL PRIMARY KEY CHECK (one = 1),
    ledger  TEXT    NOT NULL,
    written INTEGER NOT NULL,
    summary TEXT    NOT NULL
) STRICT;
