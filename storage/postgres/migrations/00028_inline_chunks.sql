-- A block of chunks stays in its row if it fits a page. TOAST would cost each search hit a second lookup.

-- +goose Up

ALTER TABLE chunks SET (toast_tuple_target = 8160);
