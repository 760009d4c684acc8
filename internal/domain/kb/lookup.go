package kb

import "slices"

// fewDocs is how many documents are found by looking at all. Most knowledge bases have
// few, and the maps of a single one take six hundred bytes.
const fewDocs = 8

// lookup finds documents where they are many. Documents that hold something are named
// by the sequence number of their creation.
type lookup struct {
	byID     map[string]*Document
	byHash   map[string]int64   // source hash → oldest document with such bytes
	twins    map[string][]int64 // the others with such bytes, oldest first
	byOrigin map[string]int64
}

func newLookup(size int) *lookup {
	return &lookup{byID: make(map[string]*Document, size), byHash: make(map[string]int64, size),
		twins: make(map[string][]int64), byOrigin: make(map[string]int64, size)}
}

// Document gives a document, nil when it is not there.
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

// place is where the first document of this creation or a later one is.
func (k *KB) place(seq int64) int {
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
	if k.lookup == nil && len(k.docs) > fewDocs {
		k.lookup = newLookup(2 * fewDocs)
		for _, d := range k.docs {
			k.lookup.byID[d.ID] = d
			k.lookup.move(nil, d)
		}
	}
}

// replace puts a changed document in the place of what it was.
func (k *KB) replace(d *Document) {
	k.docs[k.place(d.CreatedSeq)] = d
	if k.lookup != nil {
		k.lookup.byID[d.ID] = d
	}
}

// remove takes a document out.
func (k *KB) remove(d *Document) {
	at := k.place(d.CreatedSeq)
	k.docs = slices.Delete(k.docs, at, at+1)
	if k.lookup != nil {
		delete(k.lookup.byID, d.ID)
	}
}

// holds gives the source hash and the origin of a document that is not on its way out.
func (d *Document) holds() (hash, origin string) {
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
			if has, _ := d.holds(); has == hash && !yield(d) {
				return
			}
		}
		return
	}
	first, there := k.lookup.byHash[hash]
	if !there || !yield(k.docs[k.place(first)]) {
		return
	}
	for _, seq := range k.lookup.twins[hash] {
		if !yield(k.docs[k.place(seq)]) {
			return
		}
	}
}

// fromOrigin gives the document that comes from there, nil when there is none.
func (k *KB) fromOrigin(origin string) *Document {
	if origin == "" {
		return nil
	}
	if k.lookup != nil {
		if seq, there := k.lookup.byOrigin[origin]; there {
			return k.docs[k.place(seq)]
		}
		return nil
	}
	at := slices.IndexFunc(k.docs, func(d *Document) bool {
		_, from := d.holds()
		return from == origin
	})
	if at < 0 {
		return nil
	}
	return k.docs[at]
}

// move notes what a document holds after old became now.
func (l *lookup) move(old, now *Document) {
	hadHash, hadOrigin := old.holds()
	hash, origin := now.holds()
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
	first, there := l.byHash[hash]
	if !there {
		l.byHash[hash] = d.CreatedSeq
		return
	}
	twin := max(first, d.CreatedSeq)
	l.byHash[hash] = min(first, d.CreatedSeq)
	at, _ := slices.BinarySearch(l.twins[hash], twin)
	l.twins[hash] = slices.Insert(l.twins[hash], at, twin)
}

func (l *lookup) dropHash(hash string, d *Document) {
	if hash == "" {
		return
	}
	twins := l.twins[hash]
	switch {
	case l.byHash[hash] != d.CreatedSeq:
		if at, there := slices.BinarySearch(twins, d.CreatedSeq); there {
			twins = slices.Delete(twins, at, at+1)
		}
	case len(twins) == 0:
		delete(l.byHash, hash)
	default:
		l.byHash[hash] = twins[0]
		twins = twins[1:]
	}
	if len(twins) == 0 {
		delete(l.twins, hash)
		return
	}
	l.twins[hash] = twins
}
