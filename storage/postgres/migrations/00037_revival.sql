-- Has a row until the operator has decided on what a restore brought back, see storeapi.Revival.

-- +goose Up

CREATE TABLE restore_revival (
    one     boolean NOT NULL PRIMARY KEY DEFAULT true CHECK (one),
    ledger  text    NOT NULL,
    written bigint  NOT NULL, -- microseconds since 1970, so that both stores share the statements
    summary text    NOT NULL
);
