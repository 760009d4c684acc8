//go:build unix

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	granary "granary.dev/granary/client"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// soakBackupCount is high enough for the last backup to share data with pruned ones.
const soakBackupCount = 6

// soakBackups takes incremental backups under load, and restores the last one.
type soakBackups struct {
	soak     *soak
	churn    *churn
	bases    []*sharedKBState
	operator soakClient
	last     soakBackup
}

type soakBackup struct {
	path         string
	began, ended time.Time
	revisions    map[kbRef]int64 // acknowledged before it began
}

func (s *soak) newBackups(churn *churn, bases []*sharedKBState) *soakBackups {
	operator, _ := tokens(s.t, s.keyFile())
	return &soakBackups{soak: s, churn: churn, bases: bases, operator: s.connect(operator)}
}

func (b *soakBackups) run(running context.Context) {
	t := b.soak.t
	repeat(running, *soakDuration/(soakBackupCount+1), func(int) {
		// A fault may interrupt a backup, but a later one must work.
		var failure error
		err := awaitTrue(t.Context(), func() (bool, error) {
			failure = b.take(t.Context())
			return failure == nil, nil
		})
		if err != nil {
			t.Errorf("back up: %v: %v", err, failure)
		}
	})
}

func (b *soakBackups) take(ctx context.Context) error {
	next := soakBackup{began: time.Now(), revisions: make(map[kbRef]int64)}
	for _, s := range b.bases {
		s.mu.Lock()
		next.revisions[s.base] = s.revision
		s.mu.Unlock()
	}

	stream, err := b.operator.backups.RunBackup(ctx, &v1.RunBackupRequest{})
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()

	var res *v1.RunBackupResponse
	for res.GetLocation() == "" {
		if res, err = stream.Receive(); err != nil {
			return err
		}
	}

	next.path, next.ended = res.GetLocation(), time.Now()
	b.last = next
	b.soak.t.Logf("%s backup of %d kB", clockTime(next.began), res.GetSizeBytes()/1000)
	return nil
}

// restoreAndCheck checks that the last backup has the state of its time, and that a ledger repeats the later removals.
func (b *soakBackups) restoreAndCheck() {
	s := b.soak
	ledger := filepath.Join(s.t.TempDir(), "latest.ledger")
	s.runAsOperator(s.cluster.members[0].api, "backup", "create", "--ledger", ledger)
	address := b.restore(ledger)
	restored := s.connectTo(address)

	b.checkRevisions(restored)
	var items []*churnItem
	for _, item := range b.churn.items {
		if item.added.After(b.last.began) {
			break
		}
		items = append(items, item)

		// An item that was removed during the backup may be in it or not.
		switch {
		case item.removed.IsZero() || item.removing.After(b.last.ended):
			b.churn.check("the backup", restored, item, true)
		case item.removed.Before(b.last.began):
			b.churn.check("the backup", restored, item, false)
		}
	}

	s.runAsOperator(address, "backup", "replay", ledger, "--yes")
	sleep(s.t.Context(), keyRevocationTime)
	for _, item := range items {
		b.churn.checkCurrent("the backup after the replay", restored, item)
	}
	s.t.Logf("restored the backup of %s, and checked %d items before and after the replay",
		clockTime(b.last.began), len(items))
}

// restore loads the last backup into a new database, and returns the address of a node that serves it.
func (b *soakBackups) restore(ledger string) (address string) {
	t, c := b.soak.t, b.soak.cluster
	pool, err := c.connect(t.Context())
	must(t, err)
	defer pool.Close()

	var key []byte
	must(t, pool.QueryRow(t.Context(), "SELECT value FROM cluster_secret WHERE name = 'dev-master-key'").Scan(&key))
	keyFile, configFile := filepath.Join(c.dir, "master-key"), filepath.Join(c.dir, "restored.yaml")
	config := fmt.Sprintf("%sencryption: {master_key_file: %q}\nauth: {key_file: %q}\n%s",
		withoutExtras, keyFile, b.soak.keyFile(), os.Getenv("SOAK_CONFIG"))
	must(t, os.WriteFile(keyFile, key, 0o600))
	must(t, os.WriteFile(configFile, []byte(config), 0o600))

	must(t, c.pg.Do(t.Context(), "postgres", "CREATE DATABASE restored"))
	address, store := freePort(t), c.pg.URL("restored")
	b.soak.runAsOperator(address,
		"backup", "restore", b.last.path, "--master-key-file", keyFile, "--store", store, "--ledger", ledger)

	node := start(
		t,
		t.TempDir(),
		address,
		"--tier",
		"unlimited",
		"--config",
		configFile,
		"--store",
		store,
		"--gossip",
		freePort(t),
		"--actors",
		freePort(t),
	)
	t.Cleanup(node.kill)
	return address
}

// checkRevisions checks that the journals of the model's clients reach their last write before the backup.
func (b *soakBackups) checkRevisions(restored connectFunc) {
	t := b.soak.t
	for base, want := range b.last.revisions {
		_, of := tokens(t, b.soak.keyFile(), base.tenant)
		req := &v1.GetKnowledgeBaseRequest{Name: base.kb}
		res, err := granary.Call(t.Context(), restored(of[base.tenant]).kbs.GetKnowledgeBase, req)
		must(t, err)

		if got := res.GetKnowledgeBase().GetRevision(); got < want {
			t.Errorf("the backup has %s at revision %d, but %d was acknowledged before it", base, got, want)
		}
	}
}
