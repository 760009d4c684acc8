package localmodels

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"time"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/transformer"
)

const (
	firstRetryDelay = time.Second
	maxRetryDelay   = 30 * time.Second
	// unusableDelay follows a download that had to be discarded, so that the next one starts from the beginning.
	unusableDelay = 15 * time.Minute
	// warnInterval keeps the log of a node without a network readable.
	warnInterval = time.Hour
)

// Pull downloads the wanted model if the cache lacks it, unless HF_HUB_OFFLINE is true. It fails only if ctx ends.
func (l *Loader) Pull(ctx context.Context) error {
	if offline, _ := strconv.ParseBool(os.Getenv("HF_HUB_OFFLINE")); offline || l.Wanted == "" || l.isCached() {
		return nil
	}

	// A failure is only logged, because Open decides whether the node can do without the model.
	l.Logger.Info("downloading the embedding model", "model", l.Wanted)
	if err := l.download(ctx); err != nil && ctx.Err() == nil {
		l.isPending.Store(true)
		l.warn(err)
	}
	return ctx.Err()
}

// Retry repeats a failed [Loader.Pull] until it succeeds or ctx ends, and adds the model to offered.
func (l *Loader) Retry(ctx context.Context, offered *models.Local) {
	delays := backoff.Exponential{Initial: firstRetryDelay, Max: maxRetryDelay}
	delay, warned := delays.Delay(0), time.Now()

	for failures := 1; l.isPending.Load() && ctxtime.Sleep(ctx, delay) == nil; failures++ {
		wanted, err := l.downloadAndLoad(ctx)
		if err == nil {
			offered.SetInitial(wanted)
			l.markLoaded(wanted)
			return
		}

		isUnusable := l.isCached() || errors.Is(err, hub.ErrChecksum) || errors.Is(err, transformer.ErrDamaged) ||
			errors.Is(err, transformer.ErrUnsupported)
		if delay = delays.Delay(failures); isUnusable {
			delay = unusableDelay
		}
		if ctx.Err() == nil && (isUnusable || time.Since(warned) >= warnInterval) {
			l.warn(err)
			warned = time.Now()
		}
	}
}

func (l *Loader) downloadAndLoad(ctx context.Context) (*embed.Local, error) {
	// An operator, or a node that shares the cache, may have supplied it meanwhile.
	if !l.isCached() {
		if err := l.download(ctx); err != nil {
			return nil, err
		}
	}
	return l.loadWanted(&l.late)
}

func (l *Loader) isCached() bool {
	_, err := l.Cache.FindRevision(l.Wanted, l.Revision)
	return !errors.Is(err, hub.ErrNotFound)
}

func (l *Loader) download(ctx context.Context) error {
	_, err := l.Cache.Pull(ctx, l.Wanted, hub.PullOptions{
		Endpoint: os.Getenv("HF_ENDPOINT"),
		Token:    os.Getenv("HF_TOKEN"),
		Revision: l.Revision,
	})
	return err
}

func (l *Loader) warn(err error) {
	l.Logger.Warn("failed to download the embedding model; continuing without it", "model", l.Wanted, "error", err)
}

// CountMissing returns the number of models that knowledge bases have asked for in vain, or that are being retried.
func (l *Loader) CountMissing(offered *models.Local) int {
	count := len(offered.Missing())
	if l.isPending.Load() && !l.isAskedFor(offered) {
		count++
	}
	return count
}

// CheckRollout returns an error while replacing further nodes would take the wanted model away from an installation
// that uses it. One that never had the model, for lack of a network, is not held up.
func (l *Loader) CheckRollout(offered *models.Local, peerHasIt bool) error {
	if l.isPending.Load() && (peerHasIt || l.isAskedFor(offered)) {
		return errors.New("the node is waiting for the download of its embedding model")
	}
	return nil
}

func (l *Loader) isAskedFor(offered *models.Local) bool {
	return slices.ContainsFunc(offered.Missing(), func(id string) bool { return embed.NamesModel(l.Wanted, id) })
}
