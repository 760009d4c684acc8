-- What tenants consume and store, by day. As in usage_days, tenant is '' for erased tenants. Only rows from a backup of
-- PostgreSQL have another part than 0.

-- +goose Up

CREATE TABLE usage_meters (
    tenant TEXT    NOT NULL,
    since  INTEGER NOT NULL, -- when the previous tenant of this name ended, in microseconds since 1970; 0: none
    day    INTEGER NOT NULL,
    meter  TEXT    NOT NULL,
    part   INTEGER NOT NULL,
    amount INTEGER NOT NULL,
    PRIMARY KEY (tenant, since, day, meter, part)
) STRICT, WITHOUT ROWID;
CREATE INDEX usage_meters_day ON usage_meters (day, meter);

-- The last batch of meters that each incarnation of a node has added.
CREATE TABLE usage_batches (
    life   TEXT    NOT NULL PRIMARY KEY,
    number INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- Storage is kept as changes, so that an idle tenant needs no rows.
CREATE TABLE usage_storage (
    tenant TEXT    NOT NULL,
    day    INTEGER NOT NULL,
    part   INTEGER NOT NULL,
    change INTEGER NOT NULL, -- bytes
    PRIMARY KEY (tenant, day, part)
) STRICT, WITHOUT ROWID;
CREATE INDEX usage_storage_day ON usage_storage (day);
