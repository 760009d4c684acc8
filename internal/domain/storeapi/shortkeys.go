package storeapi

// HasShortKeys reports whether the scope's chunks and vectors are stored under short keys. The
// version of its UUID decides that for good: 7 since format 3, and 4 before.
func (s Scope) HasShortKeys() bool { return len(s.UID) == 36 && s.UID[14] == '7' }
