package embedded

import "sync"

// filePins keeps blob files unchanged while backups read them, because a database snapshot does
// not cover files. Removals are deferred until the last backup ends, and rewrites are rejected.
type filePins struct {
	changing sync.RWMutex // held for reading during a rewrite, so that pin waits for it

	mu       sync.Mutex
	backups  int
	deferred map[string]string // tenant by blob id; "" if the tenant is unknown
}

// pin must precede the backup's snapshot.
func (p *filePins) pin() {
	p.changing.Lock()
	defer p.changing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.backups++
}

func (p *filePins) isPinned() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.backups > 0
}

// deferRemoval reports whether the file of a deleted blob must stay for now.
func (p *filePins) deferRemoval(tenant, id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.backups == 0 {
		return false
	}
	if p.deferred == nil {
		p.deferred = make(map[string]string)
	}
	if p.deferred[id] == "" {
		p.deferred[id] = tenant
	}
	return true
}

// holdsDeleted reports whether a deleted file that may be the tenant's is still on disk.
func (p *filePins) holdsDeleted(tenant string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, owner := range p.deferred {
		if owner == tenant || owner == "" {
			return true
		}
	}
	return false
}

// unpinFiles ends a backup's pin. The last one removes the deferred files.
func (s *Store) unpinFiles() {
	p := &s.pins
	p.mu.Lock()
	var deferred map[string]string
	p.backups--
	if p.backups == 0 && len(p.deferred) > 0 {
		deferred, p.deferred = p.deferred, nil
		s.files.swept.Store(false) // PurgeDeleted must not succeed before the files are gone
	}
	p.mu.Unlock()
	for id, tenant := range deferred {
		s.removeFile(tenant, id)
	}
}
