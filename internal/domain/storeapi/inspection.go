package storeapi

// StoredState is the part of a store's content that a node's configuration must match. Stores read it without
// changing anything, also while a node runs. The zero value describes a new store.
type StoredState struct {
	// Keys has the records [StoreKeys] and [MasterKeys], as far as they exist.
	Keys []KeyRecord
	// MasterKeyIDs are the master keys that wrap the keys of tenants.
	MasterKeyIDs []string
	// HasContent is set if any tenant has stored anything.
	HasContent bool
	// BucketNamespaces are the namespaces that have objects in a bucket.
	BucketNamespaces []string
	// Revival is what a restore has left for the operator to decide.
	Revival Revival
}
