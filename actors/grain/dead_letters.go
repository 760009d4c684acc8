package grain

import (
	"slices"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// updateDeadLetters adds an effect's change of the dead letter list to b. For each document, the last
// event of the batch wins.
func updateDeadLetters(b *storeapi.Batch, e Effect, at time.Time) {
	was, is := e.Before.IsDeadLetter(), e.After.IsDeadLetter()
	if !was && !is {
		return
	}
	key := e.DocumentID()
	b.SetDeadLetters = slices.DeleteFunc(b.SetDeadLetters, func(d storeapi.DeadLetter) bool { return d.Key == key })
	b.ClearDeadLetters = slices.DeleteFunc(b.ClearDeadLetters, func(k string) bool { return k == key })
	if !is {
		b.ClearDeadLetters = append(b.ClearDeadLetters, key)
		return
	}
	b.SetDeadLetters = append(b.SetDeadLetters, storeapi.DeadLetter{
		Key:    key,
		Name:   e.After.Name,
		Reason: e.After.Error.Reason,
		Since:  at,
	})
}
