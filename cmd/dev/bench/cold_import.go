package main

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// textsFile has the [chunkTexts] of a store. It is written last, so it also marks the import as complete.
const textsFile = "texts.gob"

// chunkTexts are the chunks of both knowledge bases, as the simulated service got them. Only an import reveals them,
// and LanceDB may need them in a later run. With a built-in model, there are none.
type chunkTexts struct{ Tiny, Large []string }

func (s *coldStore) textsPath() string { return filepath.Join(s.dir, textsFile) }

func (s *coldStore) isImported() bool { return exists(s.textsPath()) }

// prepare imports both knowledge bases, unless an earlier run has. It leaves their indexes stored in the format of this
// binary, and no background work.
func (s *coldStore) prepare(ctx context.Context, embedded *embeddingLog) error {
	node, isReused := s.original, s.isImported()
	before := costOfChildren()
	defer node.stop()
	if err := node.start(ctx); err != nil {
		return err
	}

	var err error
	if isReused {
		err = s.finishUpgrade(ctx)
	} else {
		err = s.fill(ctx, embedded)
	}
	if err != nil {
		return err
	}

	// Only an index that is in use is saved or converted.
	warmUp := s.corpus.warmUp
	if err := errors.Join(node.in(tinyKB).find(ctx, warmUp), node.find(ctx, warmUp), node.awaitIdle(ctx)); err != nil {
		return err
	}
	cost := costOfChildren().since(before)

	k, err := node.state(ctx)
	if err != nil {
		return err
	}
	s.documents, s.chunks = readyDocuments(k), int(k.GetChunkCount())

	if isReused {
		row("P25: start on the kept store, upgrade and one search, until idle", cost.String(), "–", "–", s.setting())
	}
	return nil
}

// finishUpgrade ends the rollback window, during which a new binary keeps the old format. It does nothing if no
// upgrade is pending. The embedded store has no such window.
func (s *coldStore) finishUpgrade(ctx context.Context) error {
	if s.fleet == nil {
		return nil
	}

	node := s.original
	if err := runCommand(ctx, nil, nil, node.operator("cluster", "upgrade", "--finish")); err != nil {
		return fmt.Errorf("finish the upgrade: %w", err)
	}

	// The search that follows must find the node on the new format.
	return node.awaitIdle(ctx)
}

// fill imports both knowledge bases, and keeps the texts of their chunks.
func (s *coldStore) fill(ctx context.Context, embedded *embeddingLog) error {
	// Small documents are ingested in batches only if many of them wait.
	const round = 128

	node, documents := s.original, s.corpus.documents
	var texts chunkTexts

	embedded.take() // the queries of other stores
	err := node.in(tinyKB).addAll(ctx, tinyDocuments, round, func(i int) string { return documents[i] })
	if err != nil {
		return err
	}
	texts.Tiny = embedded.take()

	// Every import gets rules and metadata, because a later run may choose other kinds of search.
	importer := node.api
	importer.access, importer.metadata = teamAccess, shelfMetadata
	if err := errors.Join(importer.create(ctx), importer.setTeams(ctx, readerTeams())); err != nil {
		return err
	}
	if err := importer.addRepeated(ctx, documents, s.corpus.chunks, round); err != nil {
		return err
	}
	texts.Large = embedded.take()

	return s.writeTexts(texts)
}

func (s *coldStore) writeTexts(texts chunkTexts) error {
	partial := s.textsPath() + ".partial"
	file, err := os.Create(partial)
	if err != nil {
		return err
	}
	if err := errors.Join(gob.NewEncoder(file).Encode(texts), file.Close()); err != nil {
		return err
	}
	return os.Rename(partial, s.textsPath())
}

func (s *coldStore) readTexts() (texts chunkTexts, err error) {
	file, err := os.Open(s.textsPath())
	if err != nil {
		return texts, err
	}
	err = gob.NewDecoder(file).Decode(&texts)
	return texts, errors.Join(err, file.Close())
}
