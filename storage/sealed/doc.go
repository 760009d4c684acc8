// Package sealed implements encryption at rest. It is a decorator of the interfaces in internal/domain/storeapi,
// between the grains and a store, and passes their conformance suite over every store. To seal is to encrypt with
// authentication (AEAD), and to open is to verify and decrypt.
//
// It uses envelope encryption:
//
//	master key (a file, the environment, or a KMS)
//	  ├─ wraps the store keys, for values that must outlive a tenant's keys
//	  └─ wraps the keys of each tenant, one row in tenant_keys
//	       ├─ an AES-256-GCM keyset (Tink): the primary key encrypts, all keys decrypt
//	       └─ an HMAC key, which is never rotated
//
// Authority: the store's key record decides which keys a tenant has. A node trusts its cached copy for a few
// seconds after the last poll for changes, and reloads it at once when it reads a value with an unknown key. Data
// whose keys are destroyed in the store is therefore unreadable on every node within [Config.Trust].
//
// A sealed value is a mark, a byte of flags, and Tink's ciphertext, which names its key. Associated data (AAD)
// binds the value to its kind and location. A value fails to decrypt if it is moved to another tenant, knowledge
// base, sequence number or document, or replaces another value. Blobs and indexes are streams of frames, each
// bound to its position and to whether it is the last. The blocks of an index are single values, bound to their names.
//
// Encrypted: event data, snapshots, search indexes, recorded responses with their request hash, blobs with their
// SHA-256, the text, headings and language of chunks, vectors, TTL entries, file metadata, and the names of dead
// letters. Values that the store must compare (chunk hashes, idempotency keys) are stored as keyed hashes.
//
// The events of a large commit are compressed and encrypted together, see storage/internal/eventblock.
//
// Not encrypted: the names of tenants, knowledge bases and documents (they are row keys), event types, times,
// counts, sizes, principals, and which model and version were used.
//
// A value that fails to decrypt, or is not encrypted, is [storeapi.ErrCorrupt], which affects only its grain or
// document. A store that has data but no keys is rejected as a whole.
package sealed
