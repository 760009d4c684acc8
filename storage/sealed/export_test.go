package sealed

import "time"

// SetSettle changes Config.Settle, so that a test decides when that time is over. No upload and
// no re-encryption of this store may be in a call meanwhile.
func (s *Store) SetSettle(d time.Duration) { s.keyCache.cfg.Settle = d }
