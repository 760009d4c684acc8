// Package htmldoc reads web pages and EPUB books.
package htmldoc
