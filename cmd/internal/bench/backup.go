package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/storage/pgtest"
)

// backupBench compares backups and restores of one knowledge base with pg_dump and psql.
type backupBench struct {
	granary, dir, embedding string
	chunks, perDoc, rounds  int
	pg                      *pgtest.Server
	databases               int
}

// cost is the time of a command, and the CPU time of it and of the servers that worked for it.
type cost struct{ wall, cpu time.Duration }

func (c cost) String() string {
	return fmt.Sprintf("%.1f s, %.1f s CPU", c.wall.Seconds(), c.cpu.Seconds())
}

func measureBackup(ctx context.Context, args []string) (err error) {
	b := &backupBench{}
	flags := flag.NewFlagSet("backup", flag.ContinueOnError)
	flags.StringVar(&b.granary, "granary", "bin/granary", "the program")
	flags.IntVar(&b.chunks, "chunks", 100_000, "size of the knowledge base")
	flags.IntVar(&b.perDoc, "per-document", 100, "chunks of a document")
	flags.IntVar(&b.rounds, "rounds", 3, "the fastest round counts")
	kept := flags.String("data", "", "a data directory that is kept, and filled only if it does not exist")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp("", "granary-backup-*"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	if *kept == "" {
		*kept = filepath.Join(b.dir, "data")
	}
	service := httptest.NewServer(newGivenVectors())
	defer service.Close()
	b.embedding = fmt.Sprintf("embedding: {provider: openai, url: %q, model: given, dims: %d, batch: 512}\n", service.URL, dims)
	if b.pg, err = pgtest.Start(ctx, pgtest.Options{TCP: true, Fsync: true, Settings: []string{"autovacuum=off"}}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.pg.Stop()) }()
	lone := &engineServer{granary: b.granary, dir: *kept, settings: b.embedding}
	defer lone.stop()
	if _, missing := os.Stat(*kept); missing != nil {
		if err = lone.start(ctx); err == nil {
			_, err = lone.fill(ctx, newCorpus(b.perDoc, 8, false), b.chunks)
		}
		lone.stop() // saves the index
	}
	if err != nil {
		return err
	}
	return b.compare(ctx, lone)
}

// compare moves the data of an embedded server to PostgreSQL, and measures both.
func (b *backupBench) compare(ctx context.Context, lone *engineServer) error {
	file, dump, key := filepath.Join(b.dir, "granary.backup"), filepath.Join(b.dir, "granary.sql"), filepath.Join(lone.dir, "master-key")
	var database, url string
	var err error
	measure := func(server *engineServer, command func() []string) (fastest cost) {
		for round := 0; round < b.rounds && err == nil; round++ {
			var c cost
			if c, err = b.run(ctx, server, command()); round == 0 || c.wall < fastest.wall {
				fastest = c
			}
		}
		return fastest
	}
	create := func(s *engineServer) cost {
		defer s.stop()
		err = errors.Join(err, s.start(ctx))
		return measure(s, func() []string {
			return []string{b.granary, "backup", "create", file, "--server", "http://" + s.address, "--token-file", filepath.Join(s.dir, "dev-operator-token")}
		})
	}
	newDatabase := func() string {
		b.databases++
		name := fmt.Sprint("d", b.databases)
		err = errors.Join(err, b.pg.Do(ctx, "postgres", "CREATE DATABASE "+name), b.pg.Do(ctx, "postgres", "CHECKPOINT"))
		if database != "" {
			err = errors.Join(err, b.pg.Do(ctx, "postgres", "DROP DATABASE "+database))
		}
		database, url = name, b.pg.URL(name)
		return url
	}
	restore := []string{b.granary, "backup", "restore", file, "--master-key-file", key}
	fromEmbedded := create(lone)
	intoEmbedded := measure(nil, func() []string {
		err = os.RemoveAll(filepath.Join(b.dir, "restored"))
		return append(restore, "--data", filepath.Join(b.dir, "restored"))
	})
	intoPostgres := measure(nil, func() []string { return append(restore, "--store", newDatabase()) })
	gossip, _ := freeAddress(ctx) // the server reports an empty address
	actors, _ := freeAddress(ctx)
	fromPostgres := create(&engineServer{granary: b.granary, dir: filepath.Join(b.dir, "node"),
		settings: fmt.Sprintf("%sstore: %q\nencryption: {master_key_file: %q}\nauth: {key_file: %q}\ncluster: {gossip: %q, actors: %q}\n",
			b.embedding, url, key, filepath.Join(b.dir, "node", "dev-key"), gossip, actors)})
	pgDump := measure(nil, func() []string {
		return []string{b.pg.Program("pg_dump"), url, "--enable-row-security", "--role", "granary_system", "--file", dump}
	})
	psql := measure(nil, func() []string {
		return []string{b.pg.Program("psql"), newDatabase(), "--no-psqlrc", "--quiet", "--set", "ON_ERROR_STOP=1", "--file", dump}
	})
	if err == nil {
		b.row("backup, embedded store", fromEmbedded, "pg_dump", pgDump)
		b.row("backup, PostgreSQL", fromPostgres, "pg_dump", pgDump)
		b.row("restore, embedded store", intoEmbedded, "psql", psql)
		b.row("restore, PostgreSQL", intoPostgres, "psql", psql)
	}
	return err
}

func (b *backupBench) row(what string, ours cost, peer string, theirs cost) {
	row(fmt.Sprintf("O1: %d chunks, %s", b.chunks, what), ours.String(), peer+" "+theirs.String(),
		fmt.Sprintf("%s (goal 2), %s its CPU", times(ours.wall, theirs.wall), times(ours.cpu, theirs.cpu)),
		fmt.Sprintf("%d chunks a document, %d dimensions, fastest of %d; %s", b.perDoc, dims, b.rounds, machine()))
}

// run runs a command. Its CPU time includes PostgreSQL's finished sessions, and the server if there is one.
func (b *backupBench) run(ctx context.Context, server *engineServer, command []string) (cost, error) {
	others := func() time.Duration {
		used := cpuOfFinishedChildren(b.pg.PID())
		if server != nil {
			own, _ := server.cpu() // zero without /proc
			used += own
		}
		return used
	}
	before, start := others(), time.Now()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return cost{}, fmt.Errorf("%s: %w: %s", filepath.Base(command[0]), err, out)
	}
	wall := time.Since(start)
	err := pause(ctx, time.Second) // PostgreSQL's session ends after its client
	return cost{wall, others() - before + cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}, err
}

// cpuOfFinishedChildren returns cutime plus cstime of a process, or zero without /proc.
func cpuOfFinishedChildren(pid int) (used time.Duration) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, rest, _ := strings.Cut(string(stat), ") ")
	if fields := strings.Fields(rest); len(fields) > 14 {
		for _, field := range fields[13:15] {
			ticks, _ := strconv.ParseInt(field, 10, 64)
			used += time.Duration(ticks) * tick
		}
	}
	return used
}
