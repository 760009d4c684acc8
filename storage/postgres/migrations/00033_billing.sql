-- What tenants consume and store, by day. As in usage_days, tenant is '' for erased tenants, and part spreads
-- concurrent writers over several rows.

-- +goose Up

CREATE TABLE usage_meters (
    tenant text    COLLATE "C" NOT NULL,
    since  bigint  NOT NULL, -- when the previous tenant of this name ended, in microseconds since 1970; 0: none
    day    integer NOT NULL,
    meter  text    COLLATE "C" NOT NULL,
    part   integer NOT NULL,
    amount bigint  NOT NULL,
    PRIMARY KEY (tenant, since, day, meter, part)
) WITH (fillfactor = 50);
CREATE INDEX usage_meters_day ON usage_meters (day, meter);

-- The last batch of meters that each incarnation of a node has added.
CREATE TABLE usage_batches (
    life   text   COLLATE "C" NOT NULL PRIMARY KEY,
    number bigint NOT NULL
) WITH (fillfactor = 50);

-- Storage is kept as changes, so that an idle tenant needs no rows. Nodes write them from format 6 on.
CREATE TABLE usage_storage (
    tenant text    COLLATE "C" NOT NULL,
    day    integer NOT NULL,
    part   integer NOT NULL,
    change bigint  NOT NULL, -- bytes
    PRIMARY KEY (tenant, day, part)
) WITH (fillfactor = 50);
CREATE INDEX usage_storage_day ON usage_storage (day);
