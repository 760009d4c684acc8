// Package analysis turns text into index terms, and a query into the words and terms to look for.
//
// A [Tokenizer] splits text by rules that do not depend on the language. A [Stemmer] maps each token
// to the terms of one language. Snapshots of the index store those terms, so a change that gives a
// document other terms needs a new analyzer version in package search. Further terms that an
// index works without, such as those of titles, need none: a reindex adds them.
//
// The package knows no index, and starts no goroutine.
package analysis
