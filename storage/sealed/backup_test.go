package sealed_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/sealed"
)

// reversingKMS is a fake KMS that wraps by reversing the bytes, or rejects every call.
type reversingKMS struct{ reject bool }

func (k reversingKMS) Wrap(_ context.Context, plain sealed.Secret, _ []byte) ([]byte, error) {
	if k.reject {
		return nil, errors.New("access denied")
	}
	out := slices.Clone([]byte(plain))
	slices.Reverse(out)
	return out, nil
}

func (k reversingKMS) Unwrap(ctx context.Context, wrapped, bind []byte) (sealed.Secret, error) {
	return k.Wrap(ctx, wrapped, bind)
}

func TestO1_BackupKeysOpenWithTheKMSBeforeAndAfterARotation(t *testing.T) {
	ctx := t.Context()
	inner, err := embedded.Open(ctx, embedded.Config{Dir: t.TempDir()})
	check(t, err)
	master, err := sealed.KMSMaster(ctx, inner, reversingKMS{}, "test://key")
	check(t, err)
	store, err := sealed.Open(ctx, inner, sealed.Config{Master: master, SingleNode: true})
	check(t, err)
	defer store.Close()
	before, err := inner.ListKeys(ctx, "", 10)
	check(t, err)
	_, err = store.RotateMaster(ctx, 0)
	check(t, err)
	after, err := inner.ListKeys(ctx, "", 10)
	check(t, err)
	digest := []byte("digest")
	for _, keys := range []*sealed.BackupKeyring{{KMS: reversingKMS{}}, store.BackupKeyring()} {
		for _, record := range slices.Concat(before, after) {
			check(t, keys.Add(ctx, record))
		}
		if signature := store.SignBackup(digest); !keys.Authenticates(digest, signature) ||
			keys.Authenticates([]byte("other"), signature) {
			t.Error("the signature does not authenticate exactly its digest")
		}
	}
	if err := (&sealed.BackupKeyring{KMS: reversingKMS{reject: true}}).Add(
		ctx,
		after[0],
	); !errors.Is(
		err,
		sealed.ErrMasterKey,
	) {
		t.Errorf("a KMS that refuses: %v", err)
	}
}
