package tenant

// Secret is a credential for another service. The store seals it, like all of the journal.
type Secret string

// String keeps the secret out of logs and errors.
func (Secret) String() string { return "[redacted]" }
