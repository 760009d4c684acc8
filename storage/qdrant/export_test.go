package qdrant

// ReloadSettings does now what the store does once a minute for each collection that it uses.
func (s *Store) ReloadSettings() {
	for collection := range s.settings.entries.Range {
		// The first call may only join a load that is in flight.
		<-s.reloadSettings(collection.(string))
		<-s.reloadSettings(collection.(string))
	}
}
