-- The kinds and offsets of a chunk's blocks, see journal.Chunk. Earlier releases leave it empty.

-- +goose Up

ALTER TABLE chunks ADD COLUMN layout TEXT NOT NULL DEFAULT '';
