// Package settings defines the layered configuration of knowledge bases, synonym rules, and the limits of each tier.
// It imports only the standard library.
package settings
