-- Parts of an append that change a list of rows. Each row is found by its whole primary key, see
-- plans.go. Others may update these rows at the same time, so they cannot be found by ctid.

-- +goose Up

-- (tenant, kind, id, blobs): false if a blob is missing or belongs to another grain.
-- +goose StatementBegin
CREATE FUNCTION granary_claim_blobs_v1(text, text, text, text[]) RETURNS boolean LANGUAGE plpgsql VOLATILE AS $$
BEGIN
    FOR i IN 1 .. cardinality($4) LOOP
        UPDATE blobs SET owner_kind = $2, owner_id = $3 WHERE tenant = $1 AND id = $4[i]
            AND (ready AND NOT deleted AND (owner_kind = '' OR owner_kind = $2 AND owner_id = $3)) IS TRUE;
        IF NOT FOUND THEN
            RETURN false;
        END IF;
    END LOOP;
    RETURN true;
END
$$;
-- +goose StatementEnd

-- (tenant, kind, id, keys): always true.
-- +goose StatementBegin
CREATE FUNCTION granary_clear_dead_letters_v1(text, text, text, text[]) RETURNS boolean LANGUAGE plpgsql VOLATILE AS $$
BEGIN
    FOR i IN 1 .. cardinality($4) LOOP
        DELETE FROM dead_letters WHERE tenant = $1 AND kind = $2 AND id = $3 AND key = $4[i];
    END LOOP;
    RETURN true;
END
$$;
-- +goose StatementEnd

-- (tenant, files): always true.
-- +goose StatementBegin
CREATE FUNCTION granary_drop_files_v1(text, text[]) RETURNS boolean LANGUAGE plpgsql VOLATILE AS $$
BEGIN
    FOR i IN 1 .. cardinality($2) LOOP
        DELETE FROM files WHERE tenant = $1 AND id = $2[i];
    END LOOP;
    RETURN true;
END
$$;
-- +goose StatementEnd
