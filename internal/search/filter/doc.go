// Package filter parses the filter language, see [Filter], and evaluates a filter on one document.
// The index evaluates the same syntax tree over its columns.
package filter
