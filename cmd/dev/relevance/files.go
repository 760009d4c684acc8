package main

import (
	"bufio"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// readJSON decodes each value of a file: the lines of JSONL, or the only value of JSON.
func readJSON[T any](path string, each func(T)) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()

	in := json.NewDecoder(bufio.NewReader(f))
	for {
		var value T
		switch err := in.Decode(&value); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("%s: %w", filepath.Base(path), err)
		}
		each(value)
	}
}

// readTable reads a .csv or .tsv file, and returns its rows keyed by the headings in its first line.
func readTable(path string) (rows []map[string]string, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	in := csv.NewReader(strings.NewReader(strings.TrimPrefix(string(data), "\ufeff")))
	if filepath.Ext(path) == ".tsv" {
		in.Comma = '\t'
	}
	records, err := in.ReadAll()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Base(path), err)
	}

	for _, record := range records[min(1, len(records)):] {
		row := make(map[string]string)
		for i, heading := range records[0] {
			row[heading] = record[i]
		}
		rows = append(rows, row)
	}
	return rows, nil
}
