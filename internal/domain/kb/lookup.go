package kb

import "slices"

// maxLinearScan is the number of documents up to which lookups scan the list. Most knowledge bases
// are small, and the maps cost 600 bytes even for one document.
const maxLinearScan = 8

// lookup indexes the documents of a larger knowledge base. The hash and origin indexes refer to
// documents by CreatedSeq.
type lookup struct {
	byID       map[string]*Document
	byHash     map[string]int64   // source hash → oldest document with such bytes
	duplicates map[string][]int64 // the others with such bytes, oldest first
	byOrigin   map[string]int64
}

func newLookup(size int) *lookup {
	return &lookup{byID: make(map[string]*Document, size), byHash: make(map[string]int64, size),
		duplicates: make(map[string][]int64), byOrigin: make(map[string]int64, size)}
}

// Document returns a document, nil when it is not there.
func (k *KB) Document(id string) *Document {
	if k.lookup != nil {
		return k.lookup.byID[id]
	}
	for _, d := range k.docs {
		if d.ID == id {
			return d
		}
	}
	return nil
}

// indexAtSeq returns the index of the first document created at or after seq.
func (k *KB) indexAtSeq(seq int64) int {
	at, _ := slices.BinarySearchFunc(k.docs, seq, func(d *Document, want int64) int {
		return int(min(max(d.CreatedSeq-want, -1), 1))
	})
	return at
}

// insert adds the newest document.
func (k *KB) insert(d *Document) {
	k.docs = append(k.docs, d)
	if k.lookup != nil {
		k.lookup.byID[d.ID] = d
	}
	k.account(nil, d)
	if k.lookup == nil && len(k.docs) > maxLinearScan {
		k.lookup = newLookup(2 * maxLinearScan)
		for _, d := range k.docs {
			k.lookup.byID[d.ID] = d
			k.lookup.move(nil, d)
		}
	}
}

// replace stores a changed document at its existing position.
func (k *KB) replace(d *Document) {
	k.docs[k.indexAtSeq(d.CreatedSeq)] = d
	if k.lookup != nil {
		k.lookup.byID[d.ID] = d
	}
}

// remove takes a document out.
func (k *KB) remove(d *Document) {
	at := k.indexAtSeq(d.CreatedSeq)
	k.docs = slices.Delete(k.docs, at, at+1)
	if k.lookup != nil {
		delete(k.lookup.byID, d.ID)
	}
}

// lookupKeys returns the source hash and origin of a document that is not being deleted.
func (d *Document) lookupKeys() (hash, origin string) {
	if d == nil || d.State == StateDeleting {
		return "", ""
	}
	return d.Source.SHA256, d.Origin
}

// withBytes visits the documents whose newest source has this hash, oldest first.
func (k *KB) withBytes(hash string, yield func(*Document) bool) {
	if hash == "" {
		return
	}
	if k.lookup == nil {
		for _, d := range k.docs {
			if has, _ := d.lookupKeys(); has == hash && !yield(d) {
				return
			}
		}
		return
	}
	first, found := k.lookup.byHash[hash]
	if !found || !yield(k.docs[k.indexAtSeq(first)]) {
		return
	}
	for _, seq := range k.lookup.duplicates[hash] {
		if !yield(k.docs[k.indexAtSeq(seq)]) {
			return
		}
	}
}

// fromOrigin returns the document with the given origin, or nil.
func (k *KB) fromOrigin(origin string) *Document {
	if origin == "" {
		return nil
	}
	if k.lookup != nil {
		if seq, found := k.lookup.byOrigin[origin]; found {
			return k.docs[k.indexAtSeq(seq)]
		}
		return nil
	}
	at := slices.IndexFunc(k.docs, func(d *Document) bool {
		_, from := d.lookupKeys()
		return from == origin
	})
	if at < 0 {
		return nil
	}
	return k.docs[at]
}

// move updates the hash and origin indexes after old changed to now.
func (l *lookup) move(old, now *Document) {
	hadHash, hadOrigin := old.lookupKeys()
	hash, origin := now.lookupKeys()
	if hadHash != hash {
		l.dropHash(hadHash, old)
		l.addHash(hash, now)
	}
	if hadOrigin == origin {
		return
	}
	if hadOrigin != "" && l.byOrigin[hadOrigin] == old.CreatedSeq {
		delete(l.byOrigin, hadOrigin)
	}
	if _, taken := l.byOrigin[origin]; origin != "" && !taken {
		l.byOrigin[origin] = now.CreatedSeq
	}
}

func (l *lookup) addHash(hash string, d *Document) {
	if hash == "" {
		return
	}
	first, found := l.byHash[hash]
	if !found {
		l.byHash[hash] = d.CreatedSeq
		return
	}
	twin := max(first, d.CreatedSeq)
	l.byHash[hash] = min(first, d.CreatedSeq)
	at, _ := slices.BinarySearch(l.duplicates[hash], twin)
	l.duplicates[hash] = slices.Insert(l.duplicates[hash], at, twin)
}

func (l *lookup) dropHash(hash string, d *Document) {
	if hash == "" {
		return
	}
	twins := l.duplicates[hash]
	switch {
	case l.byHash[hash] != d.CreatedSeq:
		if at, found := slices.BinarySearch(twins, d.CreatedSeq); found {
			twins = slices.Delete(twins, at, at+1)
		}
	case len(twins) == 0:
		delete(l.byHash, hash)
	default:
		l.byHash[hash] = twins[0]
		twins = twins[1:]
	}
	if len(twins) == 0 {
		delete(l.duplicates, hash)
		return
	}
	l.duplicates[hash] = twins
}
