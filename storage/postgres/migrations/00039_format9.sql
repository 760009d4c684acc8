-- Starts format 9, see docs/design/cluster.md.

-- +goose Up

-- These times belong to the previous upgrade. The rollback window of this one starts anew.
UPDATE data_format SET ready = NULL, closed = NULL;

-- Checksums are recorded after a migration run, so only a new database has none.
UPDATE data_format SET version = 9 WHERE NOT EXISTS (SELECT FROM schema_sums);
UPDATE schema_floor SET version = 39 WHERE EXISTS (SELECT FROM data_format WHERE data_format.version = 9);
