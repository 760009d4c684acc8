-- Starts format 9. It changes no table, but makes earlier releases refuse the data directory:
-- they would lose the fields that they do not know.

-- +goose Up
SELECT 1;
