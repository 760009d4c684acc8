// Package golden has tests only. They parse whole files and compare the blocks and the Markdown with reviewed
// results. testdata/make.py writes the office, mail and CSV files with the libraries that users' programs use.
package golden
