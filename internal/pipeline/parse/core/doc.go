// Package core is what all readers share: the job and its limits, errors, the builder of text and
// blocks, tables, charsets, and the containers zip, compound file and XML. It imports no reader.
package core
