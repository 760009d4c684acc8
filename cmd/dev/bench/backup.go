package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"granary.dev/granary/cmd/dev/internal/procstat"
	"granary.dev/granary/internal/ctxtime"
)

// backupBench compares backups and restores of one knowledge base with pg_dump and psql.
type backupBench struct {
	*env
	chunks, perDoc, rounds int
	fleet                  *fleet
	databases              int
}

// cost is the time of a command, and the CPU time of it and of the servers that worked for it.
type cost struct{ wall, cpu time.Duration }

func (c cost) String() string {
	return fmt.Sprintf("%.1f s, %.1f s CPU", c.wall.Seconds(), c.cpu.Seconds())
}

func backupMode(fs *flag.FlagSet) measurement {
	b := new(backupBench)
	fs.IntVar(&b.chunks, "chunks", 100_000, "size of the knowledge base")
	fs.IntVar(&b.perDoc, "per-document", 100, "chunks of a document")
	fs.IntVar(&b.rounds, "rounds", 3, "the fastest round counts")
	return func(ctx context.Context, e *env) (err error) {
		standalone := e.newServer("data", e.embedding)
		if b.env = e; !standalone.hasData() {
			if err = standalone.start(ctx); err == nil {
				_, err = standalone.fill(ctx, newCorpus(b.perDoc, 8, false), b.chunks)
			}
			standalone.stop() // saves the index
		}
		if err != nil {
			return err
		}
		key := filepath.Join(standalone.dir, "master-key")
		e.kept = false // PostgreSQL starts empty in each run
		b.fleet, err = e.newFleet(ctx, "backup", fmt.Sprintf("%sencryption: {master_key_file: %q}\n",
			e.embedding, key), "autovacuum=off")
		if err != nil {
			return err
		}
		return b.compare(ctx, standalone, key)
	}
}

// compare moves the data of an embedded server to PostgreSQL, and measures both.
func (b *backupBench) compare(ctx context.Context, standalone *server, key string) error {
	file, dump := filepath.Join(b.dir, "granary.backup"), filepath.Join(b.dir, "granary.sql")
	var database, url string
	var err error
	measure := func(server *server, command func() []string) (fastest cost) {
		for round := 0; round < b.rounds && err == nil; round++ {
			var c cost
			if c, err = b.run(ctx, server, command()); round == 0 || c.wall < fastest.wall {
				fastest = c
			}
		}
		return fastest
	}
	create := func(s *server) cost {
		defer s.stop()
		err = errors.Join(err, s.start(ctx))
		return measure(s, func() []string { return s.operator("backup", "create", file) })
	}
	newDatabase := func() string {
		b.databases++
		name := fmt.Sprint("d", b.databases)
		err = errors.Join(
			err,
			b.fleet.pg.Do(ctx, "postgres", "CREATE DATABASE "+name),
			b.fleet.pg.Do(ctx, "postgres", "CHECKPOINT"),
		)
		if database != "" {
			err = errors.Join(err, b.fleet.pg.Do(ctx, "postgres", "DROP DATABASE "+database))
		}
		database, url = name, b.fleet.pg.URL(name)
		return url
	}
	restore := []string{b.granary, "backup", "restore", file, "--master-key-file", key}
	fromEmbedded := create(standalone)
	intoEmbedded := measure(nil, func() []string {
		err = os.RemoveAll(filepath.Join(b.dir, "restored"))
		return append(restore, "--data", filepath.Join(b.dir, "restored"))
	})
	intoPostgres := measure(nil, func() []string { return append(restore, "--store", newDatabase()) })
	node := b.fleet.add()
	node.store = url
	fromPostgres := create(node)
	pgDump := measure(nil, func() []string {
		return []string{
			b.fleet.pg.Program("pg_dump"),
			url,
			"--enable-row-security",
			"--role",
			"granary_system",
			"--file",
			dump,
		}
	})
	psql := measure(nil, func() []string {
		return []string{
			b.fleet.pg.Program("psql"),
			newDatabase(),
			"--no-psqlrc",
			"--quiet",
			"--set",
			"ON_ERROR_STOP=1",
			"--file",
			dump,
		}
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
func (b *backupBench) run(ctx context.Context, server *server, command []string) (cost, error) {
	others := func() time.Duration {
		used := procstat.CPU(strconv.Itoa(b.fleet.pg.PID()), false)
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
	err := ctxtime.Sleep(ctx, time.Second) // PostgreSQL's session ends after its client
	return cost{wall, others() - before + cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}, err
}
