// Package models describes the embedding models that a node offers, and selects the model of a
// knowledge base.
//
// A [Set] never loses a model while the node runs. Vectors are stored under the name of their
// model, so the vectors of different models never mix.
//
// Tests that run this package on a node are in the parent directory: actors/models*_test.go.
package models
