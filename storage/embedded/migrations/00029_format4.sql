-- Starts format 4. It changes no table, but makes earlier releases refuse the data directory:
-- they would take the tombstone of an erased event for a broken hash chain.

-- +goose Up
SELECT 1;
