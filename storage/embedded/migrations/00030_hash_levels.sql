-- Replaces the indexes on the hashes of chunks and vectors with tables of two levels, see hashindex.go.

-- +goose Up

CREATE TABLE chunk_hashes (
    level INTEGER NOT NULL,
    scope INTEGER NOT NULL,
    hash  ANY     NOT NULL, -- its first 6 bytes or characters
    row   INTEGER NOT NULL,
    PRIMARY KEY (level, scope, hash, row)
) STRICT, WITHOUT ROWID;
INSERT INTO chunk_hashes SELECT 1, scope, substr(hash, 1, 6), row FROM chunks ORDER BY scope, substr(hash, 1, 6);
DROP INDEX chunks_hash;

CREATE TABLE vector_hashes (
    level INTEGER NOT NULL,
    scope INTEGER NOT NULL,
    hash  ANY     NOT NULL,
    row   INTEGER NOT NULL,
    model INTEGER NOT NULL,
    PRIMARY KEY (level, scope, hash, row)
) STRICT, WITHOUT ROWID;
INSERT INTO vector_hashes SELECT 1, scope, hash, row, model FROM vectors ORDER BY scope, hash;
DROP INDEX vectors_key;

-- +goose StatementBegin
CREATE TRIGGER chunks_delete_hash AFTER DELETE ON chunks BEGIN
    DELETE FROM chunk_hashes WHERE level IN (0, 1) AND scope = OLD.scope AND hash = substr(OLD.hash, 1, 6) AND row = OLD.row;
END;
-- +goose StatementEnd

-- +goose StatementBegin
CREATE TRIGGER vectors_delete_hash AFTER DELETE ON vectors BEGIN
    DELETE FROM vector_hashes WHERE level IN (0, 1) AND scope = OLD.scope AND hash = OLD.hash AND row = OLD.row;
END;
-- +goose StatementEnd
