package node

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/cmd/internal/parsing"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/parse/pdf"
	"granary.dev/granary/internal/pipeline/sandbox"
)

func (n *Node) newParser() (*parsing.Parser, error) {
	tmp := filepath.Join(n.cfg.Data, "parse")
	if err := os.RemoveAll(tmp); err != nil { // left by a process that was killed
		return nil, err
	}
	cache := n.pdfCacheDir()
	for _, dir := range []string{tmp, cache} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
	}

	if err := pdf.LinkPrecompiled(precompiledPDFDir, cache); err != nil {
		n.log.Warn("failed to use the precompiled PDF module; the first PDF will compile it", "error", err)
	}
	module := sandbox.NewPDFModule()

	p := n.cfg.Parse
	pool, err := sandbox.NewPool(sandbox.Config{
		InlineText:  true,
		Size:        p.Workers,
		MemoryBytes: p.MemoryBytes,
		CPUTime:     p.CPUTime,
		WallTime:    p.WallTime,
		OCRTime:     n.cfg.OCR.DocumentTime,
		CacheDir:    cache,
		PDFModule:   module,
		Logger:      n.log,
	})
	if err != nil {
		return nil, err
	}
	n.push("parsers", func(context.Context) error { return pool.Close() })
	recognizer, closeOCR, err := n.cfg.openRecognizer(pool)
	if err != nil {
		return nil, err
	}
	n.push("OCR", func(context.Context) error { closeOCR(); return nil })
	return &parsing.Parser{Pool: pool, PDFModule: module, OCR: recognizer, ScratchDir: tmp}, nil
}

// pdfCacheDir holds the compiled PDF module.
func (n *Node) pdfCacheDir() string { return filepath.Join(n.cfg.Data, "cache", "pdf") }

// precompiledPDFDir is where container images have the compiled PDF module, because a pod's data directory starts empty.
const precompiledPDFDir = "/usr/lib/granary/pdf"

// CompilePDFModuleCommand is `granary compile-pdf-module`, which the build of an image runs.
func CompilePDFModuleCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "compile-pdf-module FOLDER",
		Short:  "Compile the PDF parser for this machine; servers look for it in " + precompiledPDFDir,
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE:   func(_ *cobra.Command, args []string) error { return pdf.Precompile(args[0]) },
	}
}

func (n *Node) newFetcher() *fetch.Fetcher {
	f := n.cfg.Fetch
	if f.Proxy == "" &&
		cmp.Or(
			os.Getenv("HTTP_PROXY"),
			os.Getenv("http_proxy"),
			os.Getenv("HTTPS_PROXY"),
			os.Getenv("https_proxy"),
		) != "" {
		n.log.Warn(
			"URL sources, websites and webhooks ignore HTTP_PROXY and HTTPS_PROXY; set fetch.proxy to send them through a proxy",
		)
	}
	return fetch.New(n.cfg.fetchConfig())
}

// fetchConfig returns the configuration of the address guard, for every address that a tenant chooses.
func (c *Completed) fetchConfig() fetch.Config {
	f := c.Fetch
	return fetch.Config{
		AllowedNetworks:  c.networks,
		AllowLoopback:    f.AllowLoopback,
		AllowedAddresses: c.addresses,
		NAT64:            c.nat64,
		Ports:            f.Ports,
		Timeout:          f.Timeout,
		MaxBytes:         f.MaxBytes,
		UserAgent:        f.userAgent(),
		Proxy:            c.proxy,
		ProxyResolves:    f.ProxyResolves,
	}
}

// fetcher adapts package fetch.
type fetcher struct{ f *fetch.Fetcher }

// Fetch implements ingest.Fetcher.
func (a fetcher) Fetch(ctx context.Context, from kb.Source, w io.Writer) (ingest.Fetched, error) {
	m, err := a.f.FetchChanged(ctx, from.URL, fetch.Validators{ETag: from.ETag, LastModified: from.LastModified}, w)
	if err != nil {
		return ingest.Fetched{}, err
	}
	return ingest.Fetched{
		MediaType:    m.MediaType,
		FileName:     m.FileName,
		ETag:         m.ETag,
		LastModified: m.LastModified,
		FinalURL:     m.FinalURL,
		Unchanged:    m.Unchanged,
	}, nil
}
