-- Compacted access records, see docs/design/audit.md. Nodes write them from format 3 on.

-- +goose Up

-- Records up to here are in blocks or retired. The store ignores them if they are shipped again.
ALTER TABLE audit_streams ADD COLUMN compacted bigint NOT NULL DEFAULT 0;

CREATE TABLE access_blocks (
    tenant    text   COLLATE "C" NOT NULL,
    stream    text   COLLATE "C" NOT NULL,
    first_seq bigint NOT NULL,
    last_seq  bigint NOT NULL,
    min_time  bigint NOT NULL, -- microseconds since 1970
    max_time  bigint NOT NULL,
    data      bytea  NOT NULL,
    PRIMARY KEY (tenant, stream, last_seq)
);
ALTER TABLE access_blocks ALTER COLUMN data SET STORAGE EXTERNAL; -- already compressed
CREATE INDEX access_blocks_oldest ON access_blocks (tenant, min_time, stream, last_seq, max_time);
CREATE INDEX access_blocks_newest ON access_blocks (tenant, max_time, stream, last_seq, min_time);
