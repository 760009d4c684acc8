// Package search implements the RPCs that search, answer questions, take feedback and evaluate search quality.
package search
