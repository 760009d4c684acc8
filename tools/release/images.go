package main

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// user is the uid that containers run as, and the owner of the folders of data and configuration.
const user = 65532

// kind describes one container image.
type kind struct {
	name, about string
	config      v1.Config
	files       []file // in addition to its programs
}

func (r *release) kinds() []kind {
	return []kind{
		{"granary", "Knowledge-base server", v1.Config{
			Entrypoint: []string{"/usr/bin/granary"},
			Cmd:        []string{"serve", "--config", "/etc/granary/granary.yaml", "--pull-model"},
			Env:        []string{"GRANARY_MODELS_DIR=/var/lib/granary/models", "GRANARY_IN_IMAGE=1"},
			Volumes:    map[string]struct{}{"/var/lib/granary": {}},
			ExposedPorts: map[string]struct{}{
				"8080/tcp": {},
				"9464/tcp": {},
				"7946/tcp": {},
				"7946/udp": {},
				"7947/tcp": {},
			},
		}, r.configFiles()},
		{
			"granary-autoscaler",
			"Scales a cluster of Granary on Kubernetes",
			v1.Config{Entrypoint: []string{"/usr/bin/granary-autoscaler"}},
			nil,
		},
	}
}

// configFiles returns the server's configuration. A new volume at /etc/granary inherits its owner, which lets
// "granary init" write there.
func (r *release) configFiles() []file {
	config := copiedFile("etc/granary/granary.yaml", filepath.Join(r.source, "deploy/image/granary.yaml"), 0o644)
	config.owner = user
	return []file{folder("etc/granary", 0o755, user), config}
}

// images builds the container images: one file per Linux architecture for `docker load`, and one
// multi-architecture OCI layout.
func images(ctx context.Context, r *release) error {
	base, err := r.layer("base", r.baseFiles)
	if err != nil {
		return err
	}
	for _, k := range r.kinds() {
		if err := r.imagesOf(ctx, k, base); err != nil {
			return fmt.Errorf("%s: %w", k.name, err)
		}
	}
	return nil
}

func (r *release) imagesOf(ctx context.Context, k kind, base v1.Layer) error {
	tag, err := name.NewTag(k.name + ":" + tagOf(r.version))
	if err != nil {
		return err
	}
	index := mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, processor := range r.linux() {
		program, err := r.layer(k.name+"-"+processor, func() ([]file, error) {
			return r.imageFiles(ctx, k, "linux/"+processor)
		})
		if err != nil {
			return err
		}
		image, err := r.image(k, processor, base, program)
		if err != nil {
			return err
		}
		if err := tarball.WriteToFile(
			filepath.Join(r.out, k.name+"_"+r.version+"_image_"+processor+".tar"),
			tag,
			image,
		); err != nil {
			return err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{
			Platform:    &v1.Platform{OS: "linux", Architecture: processor},
			Annotations: map[string]string{"org.opencontainers.image.ref.name": tagOf(r.version)},
		}})
	}
	dir := filepath.Join(r.work, "layout-"+k.name)
	if _, err := layout.Write(dir, index); err != nil {
		return err
	}
	files, err := filesBelow(dir, "")
	if err != nil {
		return err
	}
	return create(filepath.Join(r.out, k.name+"_"+r.version+"_image_oci.tar"), func(w io.Writer) error {
		return writeTar(w, files, r.time)
	})
}

// tagOf converts a version to a valid image tag.
func tagOf(version string) string { return strings.ReplaceAll(version, "+", "-") }

// layer writes a layer to disk once, because it is read several times.
func (r *release) layer(name string, list func() ([]file, error)) (v1.Layer, error) {
	files, err := list()
	if err != nil {
		return nil, err
	}
	packed := filepath.Join(r.work, "layer-"+name+".tar.gz")
	if err := writeArchive(packed, files, r.time); err != nil {
		return nil, err
	}
	return tarball.LayerFromFile(packed, tarball.WithMediaType(types.OCILayer))
}

func (r *release) image(k kind, processor string, layers ...v1.Layer) (v1.Image, error) {
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	for _, l := range layers {
		var err error
		image, err = mutate.Append(image, mutate.Addendum{
			Layer:     l,
			MediaType: types.OCILayer,
			History:   v1.History{Created: v1.Time{Time: r.time}, CreatedBy: "make release"},
		})
		if err != nil {
			return nil, err
		}
	}
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.OS, config.Architecture, config.Created = "linux", processor, v1.Time{Time: r.time}
	config.Config = k.config
	config.Config.User = fmt.Sprintf("%d:%d", user, user)
	config.Config.WorkingDir = "/"
	config.Config.Env = append([]string{"PATH=/usr/bin"}, k.config.Env...)
	config.Config.Labels = map[string]string{
		"org.opencontainers.image.title":       k.name,
		"org.opencontainers.image.description": k.about,
		"org.opencontainers.image.version":     r.version,
		"org.opencontainers.image.revision":    r.commit,
		"org.opencontainers.image.licenses":    "Apache-2.0",
	}
	return mutate.ConfigFile(image, config)
}

// baseFiles returns the minimal Linux environment of an image: users, CA certificates and time zones.
func (r *release) baseFiles() ([]file, error) {
	zones, err := zoneFiles()
	if err != nil {
		return nil, err
	}
	return append(
		zones,
		generatedFile(
			"etc/passwd",
			fmt.Appendf(
				nil,
				"root:x:0:0:root:/root:/sbin/nologin\ngranary:x:%d:%d:granary:/var/lib/granary:/sbin/nologin\n",
				user,
				user,
			),
		),
		generatedFile("etc/group", fmt.Appendf(nil, "root:x:0:\ngranary:x:%d:\n", user)),
		generatedFile("etc/ssl/certs/ca-certificates.crt", authorities()),
		folder("tmp", 0o777|fs.ModeSticky, 0),
		folder("var/lib/granary", 0o700, user),
		folder("var/backups/granary", 0o700, user), // a new volume inherits this owner
	), nil
}

func (r *release) imageFiles(ctx context.Context, k kind, platform string) ([]file, error) {
	files, err := r.programs(ctx, k.name, platform, "usr/bin")
	if err != nil {
		return nil, err
	}
	texts, err := r.texts(ctx, "usr/share/doc/granary")
	if err != nil {
		return nil, err
	}
	module, err := r.pdfModule(ctx, k, platform)
	if err != nil {
		return nil, err
	}
	return slices.Concat(files, texts, module, k.files), nil
}

// pdfModule returns the compiled PDF module for the server's image. It cannot be cross-compiled, so the image of
// another platform gets none, and its containers compile it for their first PDF.
func (r *release) pdfModule(ctx context.Context, k kind, platform string) ([]file, error) {
	if k.name != "granary" || platform != runtime.GOOS+"/"+runtime.GOARCH {
		return nil, nil
	}

	program, err := r.own(ctx)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(r.work, "pdf-")
	if err != nil {
		return nil, err
	}

	if _, err := command(ctx, r.work, nil, program, "compile-pdf-module", dir); err != nil {
		return nil, err
	}
	return filesBelow(dir, "usr/lib/granary/pdf")
}

// authorities returns Mozilla's root certificates. It omits those that are trusted only for older certificates,
// a constraint that a PEM bundle cannot express.
func authorities() []byte {
	var text bytes.Buffer
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			text.Write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}))
		}
	}
	return text.Bytes()
}

// zoneFiles returns the time zone database that ships with Go.
func zoneFiles() (files []file, err error) {
	root, err := command(context.Background(), ".", nil, "go", "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	archive, err := zip.OpenReader(filepath.Join(strings.TrimSpace(root), "lib/time/zoneinfo.zip"))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, archive.Close()) }()
	for _, f := range archive.File {
		if f.FileInfo().IsDir() {
			continue
		}
		text, err := fs.ReadFile(archive, f.Name)
		if err != nil {
			return nil, err
		}
		files = append(files, generatedFile(path.Join("usr/share/zoneinfo", f.Name), text))
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("no time zones: %w", os.ErrNotExist)
	}
	return files, nil
}
