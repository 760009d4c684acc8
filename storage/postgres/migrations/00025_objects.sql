-- Objects in the bucket, see journal.ObjectStore. Both tables stay empty until format 3 is in force.

-- +goose Up

CREATE TABLE objects (
    tenant     text        COLLATE "C" NOT NULL,
    blob       text        COLLATE "C" NOT NULL,
    id         text        COLLATE "C" NOT NULL,
    namespace  text        COLLATE "C" NOT NULL,
    state      smallint    NOT NULL DEFAULT 0, -- journal.ObjectState
    size       bigint      NOT NULL DEFAULT 0,
    changed    timestamptz NOT NULL DEFAULT now(),
    owner_kind text        COLLATE "C" NOT NULL DEFAULT '', -- of the blob when the object was deleted
    owner_id   text        COLLATE "C" NOT NULL DEFAULT '',
    PRIMARY KEY (tenant, blob, id)
);
-- Only the primary key starts with the tenant, so the planner cannot mistake another index for it.
CREATE UNIQUE INDEX objects_id ON objects (id, tenant);
CREATE INDEX objects_state ON objects (namespace, state, changed);
CREATE INDEX objects_erasable ON objects (owner_id, tenant, owner_kind) WHERE state = 2;

CREATE TABLE object_namespaces (
    id     text        COLLATE "C" NOT NULL PRIMARY KEY,
    owner  text        NOT NULL,
    listed timestamptz NOT NULL DEFAULT now()
);

-- +goose StatementBegin
CREATE FUNCTION granary_delete_objects_v1() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    UPDATE objects SET state = 2, changed = CASE WHEN state = 2 THEN changed ELSE now() END, owner_kind = OLD.owner_kind, owner_id = OLD.owner_id
    WHERE tenant = OLD.tenant AND blob = OLD.id;
    RETURN NULL;
END
$$;
-- +goose StatementEnd
CREATE TRIGGER blobs_delete_objects AFTER DELETE ON blobs FOR EACH ROW EXECUTE FUNCTION granary_delete_objects_v1();

-- Lists a grain's blobs in order, and a tenant's unclaimed ones too.
CREATE INDEX blobs_owner ON blobs (owner_id, tenant, owner_kind, id);
DROP INDEX blobs_claimed;
