// Package service holds the [Backend] through which handlers reach grains and blobs. The handlers are in its
// subpackages, which do not import each other.
package service
