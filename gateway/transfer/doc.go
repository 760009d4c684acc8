// Package transfer exports and imports knowledge bases and tenants, in the format of package archive. Archives are
// streamed, and an import creates a knowledge base only after its part of the archive has been validated.
package transfer
