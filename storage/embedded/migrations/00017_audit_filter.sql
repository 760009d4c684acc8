-- +goose Up
-- A list that is filtered reads only the rows that match. An index for each filter would cost
-- every call two more writes.
DROP INDEX accesses_time;
CREATE INDEX accesses_time ON accesses (tenant, time, stream, seq, method, principal);
