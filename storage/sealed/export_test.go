package sealed

import "time"

// SetSettle changes Config.Settle, so that a test controls when that period ends. It must not run concurrently
// with an upload or a re-encryption on this store.
func (s *Store) SetSettle(d time.Duration) { s.keyCache.cfg.Settle = d }
