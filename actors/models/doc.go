// Package models describes the embedding models that a node offers, and selects the model of a
// knowledge base.
//
// A [Set] is immutable once the node has started. Vectors are stored under the name of their
// model, so the vectors of different models never mix.
//
// Tests that run this package on a node are in the parent directory: actors/models*_test.go.
package models
