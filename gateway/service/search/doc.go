// Package search implements the RPCs that search, take feedback and evaluate search quality.
package search
