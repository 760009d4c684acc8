// Package model implements "granary model", which manages the local cache of downloaded models.
package model

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/transformer"
)

// usageError reports invalid arguments or flags.
type usageError struct{ error }

// ExitCode returns the exit code for invalid usage, which cli.Execute looks for.
func (usageError) ExitCode() int { return cmdutil.ExitUsage }

// commands builds the subcommands, which share the process environment.
type commands struct{ env cmdutil.Env }

// Command returns the command "granary model". It uses the Getenv and IsTerminal of env.
func Command(env cmdutil.Env) *cobra.Command {
	if env.Getenv == nil {
		env.Getenv = func(string) string { return "" }
	}
	c := commands{env}
	cmd := &cobra.Command{
		Use:   "model",
		Short: "Download and manage local embedding and reranking models",
		Long: `Granary runs BERT, XLM-RoBERTa and ModernBERT models from the Hugging Face hub in its own process.
These commands manage the model cache of this machine, and need no server. The server reads the
cache when it starts, and downloads only with --pull-model.

The cache is granary/models in your cache folder, such as ~/.cache. Set GRANARY_MODELS_DIR to use
another folder.`,
		Example: `  granary model pull
  granary model list`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(c.pull(), c.list(), c.remove())
	return cmd
}

func (c commands) cache() hub.Cache { return hub.Cache{Dir: hub.DefaultDir(c.env.Getenv)} }

func (c commands) pull() *cobra.Command {
	var revision string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "pull [NAME]",
		Short: "Download a model from the Hugging Face hub",
		Long: `Downloads a model, verifies its checksums and quantizes it. The default is the recommended embedding
model, ` + hub.Recommended + `.

An interrupted download resumes. Pulling a cached model updates it, and repairs damaged files. A
knowledge base needs the exact weights that it was indexed with, so the tested models are pinned to
a commit. Use --revision to pin any other.

HF_ENDPOINT selects a mirror of the hub. HF_TOKEN grants access to private and gated models.`,
		Example: `  granary model pull
  granary model pull ` + hub.RecommendedReranker,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := append(args, hub.Recommended)[0]
			p := &progress{to: cmd.ErrOrStderr(), name: name}
			p.redraw = c.env.IsTerminal != nil && c.env.IsTerminal(p.to) && c.env.Getenv("TERM") != "dumb"
			m, err := c.cache().Pull(cmd.Context(), name, hub.PullOptions{
				Endpoint: c.env.Getenv("HF_ENDPOINT"),
				Token:    c.env.Getenv("HF_TOKEN"),
				Revision: revision,
				Progress: p.update,
			})
			p.erase()
			switch {
			case err != nil && cmd.Context().Err() != nil:
				return errors.New("interrupted; pull the model again to resume")
			case err != nil:
				return explain(err)
			case asJSON:
				return json.NewEncoder(cmd.OutOrStdout()).Encode(describe(m))
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "Pulled %s (%s) into %s.\n%s\n",
				m.Name, megabytes(m.Size()), c.cache().Dir, nextStep(m))
			return err
		},
	}
	cmd.Flags().StringVar(
		&revision,
		"revision",
		"",
		"branch, tag or commit (default: a tested model's pinned commit, otherwise main)",
	)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// nextStep tells the user how to make a server use the model.
func nextStep(m hub.Model) string {
	section := "embedding"
	if m.Kind == transformer.CrossEncoder {
		section = "rerank"
	} else if m.Name == hub.Recommended {
		return "Start or restart the server to use it for new knowledge bases."
	}
	return fmt.Sprintf("To use it, set %s.provider to local and %[1]s.model to its name, and restart the server.",
		section)
}

// description is a model in JSON output. Its names are stable.
type description struct {
	hub.Model
	Bytes int64  `json:"bytes"`
	Path  string `json:"path"`
}

func describe(m hub.Model) description { return description{m, m.Size(), m.Dir} }

func (c commands) list() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the cached models",
		Long:    "Lists the cached models. Models with the same fingerprint produce the same vectors.",
		Example: "  granary model list",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			models, damaged := c.cache().List()
			described := make([]description, len(models))
			for i, m := range models {
				described[i] = describe(m)
			}
			switch {
			case asJSON:
				return errors.Join(
					json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{"models": described}),
					damaged,
				)
			case len(models) == 0 && damaged == nil:
				_, err := fmt.Fprintln(cmd.ErrOrStderr(),
					`The cache has no models. Run "granary model pull" to download the recommended one.`)
				return err
			}
			return errors.Join(printTable(cmd.OutOrStdout(), described), damaged)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printTable(to io.Writer, models []description) error {
	table := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, "NAME\tKIND\tSIZE\tREVISION\tFINGERPRINT")
	for _, m := range models {
		_, _ = fmt.Fprintf(
			table,
			"%s\t%s\t%s\t%.8s\t%s\n",
			m.Name,
			m.Kind,
			megabytes(m.Bytes),
			m.Revision,
			m.Fingerprint,
		)
	}
	return table.Flush()
}

func (c commands) remove() *cobra.Command {
	return &cobra.Command{
		Use:     "remove NAME...",
		Aliases: []string{"rm"},
		Short:   "Delete models from the cache",
		Long: `Deletes models, and unfinished downloads of them. After the server restarts, knowledge bases that
use a deleted model lose semantic search until you pull it again or reindex them.`,
		Example: "  granary model remove " + hub.RecommendedReranker,
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, names []string) error {
			for _, name := range names {
				if err := c.cache().Remove(name); err != nil {
					return explain(err)
				}
				if _, err := fmt.Fprintf(cmd.OutOrStdout(), "Removed %s.\n", name); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

func explain(err error) error {
	if errors.Is(err, hub.ErrInvalidName) {
		return usageError{err}
	}
	return err
}

func megabytes(n int64) string { return fmt.Sprintf("%.0f MB", float64(n)/1e6) }
