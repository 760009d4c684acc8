-- Chunks and vectors name their knowledge base, attempt and model by numbers, and have their
-- hashes as bytes: written out, the keys took as much room as the text. Values stay as they are.

-- +goose Up

CREATE TABLE scopes (
    number INTEGER PRIMARY KEY,
    tenant TEXT NOT NULL,
    uid    TEXT NOT NULL,
    UNIQUE (tenant, uid)
) STRICT;
INSERT INTO scopes (tenant, uid) SELECT tenant, uid FROM attempts UNION SELECT tenant, uid FROM vectors;

-- Embedding models are the operator's, not a tenant's.
CREATE TABLE models (
    number INTEGER PRIMARY KEY,
    name   TEXT NOT NULL UNIQUE
) STRICT;
INSERT INTO models (name) SELECT model FROM chunks UNION SELECT model FROM vectors;

-- The generation that made the row, or here its last one: no two attempts share a generation.
ALTER TABLE attempts ADD COLUMN number INTEGER NOT NULL DEFAULT 0;
UPDATE attempts SET number = max(gen, abs(pending));

ALTER TABLE chunks RENAME TO long_chunks;
DROP INDEX chunks_key;
DROP INDEX chunks_hash;
CREATE TABLE chunks (
    row      INTEGER PRIMARY KEY,
    tenant   TEXT    NOT NULL,
    scope    INTEGER NOT NULL,
    attempt  INTEGER NOT NULL,
    gen      INTEGER NOT NULL,
    ordinal  INTEGER NOT NULL,
    hash     ANY     NOT NULL, -- the bytes of a SHA-256, any other as text
    model    INTEGER NOT NULL,
    start_at INTEGER NOT NULL,
    end_at   INTEGER NOT NULL,
    page     INTEGER NOT NULL,
    kind     INTEGER NOT NULL,
    language TEXT    NOT NULL,
    headings TEXT    NOT NULL, -- JSON array, '' when none
    text     TEXT    NOT NULL
) STRICT;
INSERT INTO chunks
SELECT c.row, c.tenant, s.number, a.number, c.gen, c.ordinal,
       iif(length(c.hash) = 64 AND lower(hex(unhex(c.hash))) = c.hash, unhex(c.hash), c.hash),
       m.number, c.start_at, c.end_at, c.page, c.kind, c.language, c.headings, c.text
FROM long_chunks c
CROSS JOIN scopes s ON s.tenant = c.tenant AND s.uid = c.uid
CROSS JOIN attempts a ON a.tenant = c.tenant AND a.uid = c.uid AND a.attempt = c.attempt
CROSS JOIN models m ON m.name = c.model;
DROP TABLE long_chunks;
CREATE UNIQUE INDEX chunks_key ON chunks (attempt, gen, ordinal);
CREATE INDEX chunks_hash ON chunks (scope, substr(hash, 1, 6));

ALTER TABLE vectors RENAME TO long_vectors;
DROP INDEX vectors_key;
CREATE TABLE vectors (
    row    INTEGER PRIMARY KEY,
    tenant TEXT    NOT NULL,
    scope  INTEGER NOT NULL,
    hash   ANY     NOT NULL,
    model  INTEGER NOT NULL,
    space  INTEGER NOT NULL,
    data   BLOB    NOT NULL
) STRICT;
INSERT INTO vectors
SELECT v.row, v.tenant, s.number,
       iif(length(v.hash) = 64 AND lower(hex(unhex(v.hash))) = v.hash, unhex(v.hash), v.hash),
       m.number, v.space, v.data
FROM long_vectors v
CROSS JOIN scopes s ON s.tenant = v.tenant AND s.uid = v.uid
CROSS JOIN models m ON m.name = v.model;
DROP TABLE long_vectors;
CREATE UNIQUE INDEX vectors_key ON vectors (scope, hash, model);
