// Command licences lists the third-party components of the released programs with their licences. It fails if it
// cannot identify a licence, and with -check also if one requires more than attribution.
//
//	go run -C tools/release ./licences [-json | -texts | -check]
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"

	"granary.dev/granary/tools/release/components"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "licences:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("licences", flag.ContinueOnError)
	root := flags.String("root", "../..", "the repository")
	asJSON := flags.Bool("json", false, "print JSON")
	texts := flags.Bool("texts", false, "print the texts of the licences")
	check := flags.Bool("check", false, "count the licences, and fail on restrictive ones")
	if err := flags.Parse(args); err != nil {
		return err
	}
	all, err := components.Of(ctx, *root)
	if err != nil && !errors.Is(err, components.ErrUnknownLicence) {
		return err
	}
	switch {
	case *asJSON:
		e := json.NewEncoder(out)
		e.SetIndent("", "  ")
		return errors.Join(err, e.Encode(all))
	case *check:
		return errors.Join(err, summarize(out, all))
	case *texts:
		return errors.Join(err, components.WriteTexts(out, all))
	}
	return errors.Join(err, table(out, all))
}

// summarize counts the components by licence, and returns an error for each restrictive one.
func summarize(out io.Writer, all []components.Component) error {
	restrictive := []string{"GPL", "SSPL", "BUSL", "-NC"}
	count := make(map[string]int)
	var errs []error
	for _, c := range all {
		for _, l := range c.Licences {
			count[l]++
			if slices.ContainsFunc(restrictive, func(s string) bool { return strings.Contains(l, s) }) {
				errs = append(errs, fmt.Errorf("%s is under %s, which demands more than a notice: remove it",
					c.Name, l))
			}
		}
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(count)) {
		parts = append(parts, fmt.Sprintf("%s %d", name, count[name]))
	}
	_, err := fmt.Fprintln(out, strings.Join(parts, ", "))
	return errors.Join(append(errs, err)...)
}

func table(out io.Writer, all []components.Component) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "COMPONENT\tVERSION\tLICENCES\tPROGRAMS") // Flush returns any error
	for _, c := range all {
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", c.Name, c.Version, strings.Join(c.Licences,
			", "), strings.Join(c.Programs, ", "))
	}
	return w.Flush()
}
