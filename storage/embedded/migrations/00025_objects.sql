-- Objects in the bucket, see journal.ObjectStore.

-- +goose Up

CREATE TABLE objects (
    tenant     TEXT    NOT NULL,
    blob       TEXT    NOT NULL,
    id         TEXT    NOT NULL,
    namespace  TEXT    NOT NULL,
    state      INTEGER NOT NULL DEFAULT 0, -- journal.ObjectState
    size       INTEGER NOT NULL DEFAULT 0,
    changed    INTEGER NOT NULL,
    owner_kind TEXT    NOT NULL DEFAULT '', -- of the blob when the object was deleted
    owner_id   TEXT    NOT NULL DEFAULT '',
    PRIMARY KEY (tenant, blob, id)
) STRICT, WITHOUT ROWID;
CREATE UNIQUE INDEX objects_id ON objects (id);
CREATE INDEX objects_state ON objects (namespace, state, changed);
CREATE INDEX objects_erasable ON objects (owner_id, tenant, owner_kind) WHERE state = 2;

CREATE TABLE object_namespaces (
    id     TEXT    NOT NULL PRIMARY KEY,
    owner  TEXT    NOT NULL,
    listed INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- +goose StatementBegin
CREATE TRIGGER blobs_delete_objects AFTER DELETE ON blobs BEGIN
    UPDATE objects SET state = 2, changed = iif(state = 2, changed, unixepoch() * 1000000), owner_kind = OLD.owner_kind, owner_id = OLD.owner_id
    WHERE tenant = OLD.tenant AND blob = OLD.id;
END;
-- +goose StatementEnd
