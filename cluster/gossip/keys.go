package gossip

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"
)

// changeKeys applies key rotations from Config.KeysNow until ctx ends.
func (g *Gossip) changeKeys(ctx context.Context) {
	t := time.NewTicker(g.cfg.Retry)
	defer t.Stop()
	inForce := g.cfg.Keys
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		keys := g.cfg.KeysNow()
		if len(keys) == 0 || slices.EqualFunc(keys, inForce, bytes.Equal) {
			continue
		}
		if err := g.useKeys(keys); err != nil { // the error contains no key
			g.cfg.Logger.Warn("gossip: failed to reload keys", slog.Any("error", err))
			continue
		}
		inForce = keys
	}
}

// useKeys installs keys. The first encrypts, all decrypt.
func (g *Gossip) useKeys(keys [][]byte) error {
	ring := g.cfg.keyring
	var different [][]byte
	var errs []error
	for _, key := range keys {
		if !slices.ContainsFunc(different, func(k []byte) bool { return bytes.Equal(k, key) }) {
			different = append(different, key)
		}
		errs = append(errs, ring.AddKey(key))
	}
	// The library removes a key in place, which races with decryption unless it is the last one. So move the remaining
	// keys to the front first.
	if len(ring.GetKeys()) > len(different) {
		for _, key := range slices.Backward(different) {
			errs = append(errs, ring.UseKey(key))
		}
	}
	errs = append(errs, ring.UseKey(keys[0]))
	if err := errors.Join(errs...); err != nil {
		return err
	}
	for all := ring.GetKeys(); len(all) > len(different); all = ring.GetKeys() {
		if err := ring.RemoveKey(all[len(all)-1]); err != nil {
			return err
		}
	}
	return nil
}
