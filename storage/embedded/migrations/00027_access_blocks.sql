-- Compacted access records, see docs/design/audit.md.

-- +goose Up

-- Records up to here are in blocks or retired. The store ignores them if they are shipped again.
ALTER TABLE audit_streams ADD COLUMN compacted INTEGER NOT NULL DEFAULT 0;

CREATE TABLE access_blocks (
    tenant    TEXT    NOT NULL,
    stream    TEXT    NOT NULL,
    first_seq INTEGER NOT NULL,
    last_seq  INTEGER NOT NULL,
    min_time  INTEGER NOT NULL, -- microseconds since 1970
    max_time  INTEGER NOT NULL,
    data      BLOB    NOT NULL,
    PRIMARY KEY (tenant, stream, last_seq)
) STRICT;
CREATE INDEX access_blocks_oldest ON access_blocks (tenant, min_time, stream, last_seq, max_time);
CREATE INDEX access_blocks_newest ON access_blocks (tenant, max_time, stream, last_seq, min_time);
