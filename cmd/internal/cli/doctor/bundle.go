package doctor

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/encoding/protojson"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	concurrentNodes      = 16
	bundleProfileSeconds = 3
)

func getFile(ctx context.Context, s *cmdutil.Session, req *granaryv1.GetDiagnosticFileRequest) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout+time.Duration(req.GetSeconds())*time.Second)
	defer cancel()
	res, err := s.Doctor.GetDiagnosticFile(ctx, req)
	return res.GetData(), err
}

// collect fetches the files of all nodes. A bundle matters most when nodes fail, so it only notes what is missing.
func collect(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	res *granaryv1.DiagnoseResponse,
) map[string][]byte {
	files := make(map[string][]byte)
	var mu sync.Mutex
	var group errgroup.Group
	group.SetLimit(concurrentNodes)
	for node := range res.GetVersions() {
		group.Go(func() error {
			for _, file := range []string{"config.yaml", "build.txt", "errors.json", "metrics.txt", "goroutine.pprof", "heap.pprof", "cpu.pprof"} {
				data, err := getFile(ctx, s, &granaryv1.GetDiagnosticFileRequest{
					Node:    node,
					File:    file,
					Seconds: bundleProfileSeconds,
				})
				if err != nil {
					file, data = "incomplete.txt", fmt.Appendf(nil, "The node did not return %s.\n", file)
				}
				mu.Lock()
				files["nodes/"+url.PathEscape(node)+"/"+file] = data
				mu.Unlock()
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		out.Notef("the bundle is incomplete: %s", output.OneLine(s.Explain(ctx, err).Error()))
	}
	return files
}

func writeBundle(
	ctx context.Context,
	path string,
	res *granaryv1.DiagnoseResponse,
	files map[string][]byte,
) (err error) {
	if files["findings.json"], err = (protojson.MarshalOptions{Multiline: true}).Marshal(res); err != nil {
		return err
	}
	var data bytes.Buffer
	archive := zip.NewWriter(&data)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		w, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Now()})
		if err == nil {
			_, err = w.Write(files[name])
		}
		if err != nil {
			return err
		}
	}
	if err := cmp.Or(archive.Close(), ctx.Err()); err != nil {
		return err
	}
	return os.WriteFile(path, data.Bytes(), 0o600)
}

func newProfileCmd(a *cmdutil.App) *cobra.Command {
	req, kinds := &granaryv1.GetDiagnosticFileRequest{}, []string{"cpu", "heap", "allocs", "goroutine"}
	cmd := &cobra.Command{
		Use:     "profile KIND FILE",
		Short:   "Save a Go profile of a running node",
		Long:    `KIND is cpu, heap, allocs or goroutine. Read FILE with "go tool pprof".`,
		Example: "  granary doctor profile cpu cpu.pprof --node n2 --seconds 30",
		Args:    cmdutil.ExactArgs("KIND", "FILE"),
		RunE: a.RunAsOperator(func(ctx context.Context, s *cmdutil.Session, _ *output.Printer, args []string) error {
			if !slices.Contains(kinds, args[0]) {
				return cmdutil.Usagef("KIND must be cpu, heap, allocs or goroutine")
			}
			req.File = args[0] + ".pprof"
			data, err := getFile(ctx, s, req)
			if err != nil {
				return err
			}
			return os.WriteFile(args[1], data, 0o600)
		}),
	}
	cmd.Flags().StringVar(&req.Node, "node", "", "node to profile (default: the one that answers)")
	cmd.Flags().Int32Var(&req.Seconds, "seconds", 10, "length of a CPU profile, at most 50")
	return cmd
}
