package kubernetes

import (
	"bytes"
	"encoding/base64"
	"io"

	"github.com/goccy/go-yaml"
)

// The names that the chart's values.yaml has under secrets.
const (
	keysSecret  = "granary-keys"
	nodesSecret = "granary-nodes"
)

// namespaceLabels returns namespace.labels of the chart's values.yaml.
func namespaceLabels() map[string]string {
	return map[string]string{
		"compliance":                         "hipaa-soc2",
		"environment":                        "production",
		"pod-security.kubernetes.io/enforce": "restricted",
	}
}

// manifest is a Kubernetes Namespace or Secret.
type manifest struct {
	APIVersion string            `yaml:"apiVersion"`
	Kind       string            `yaml:"kind"`
	Metadata   metadata          `yaml:"metadata"`
	Data       map[string]string `yaml:"data,omitempty"`
}

type metadata struct {
	Name      quoted            `yaml:"name"`
	Namespace quoted            `yaml:"namespace,omitempty"`
	Labels    map[string]string `yaml:"labels,omitempty"`
}

// quoted is a DNS label. Without quotes, kubectl would take one such as "on" or "1e3" for another type.
type quoted string

// MarshalYAML implements yaml.BytesMarshaler.
func (q quoted) MarshalYAML() ([]byte, error) { return []byte(`"` + q + `"`), nil }

func newSecret(name, namespace string, files map[string][]byte) manifest {
	data := make(map[string]string)
	for file, content := range files {
		data[file] = base64.StdEncoding.EncodeToString(content)
	}

	return manifest{
		APIVersion: "v1",
		Kind:       "Secret",
		Metadata:   metadata{Name: quoted(name), Namespace: quoted(namespace)},
		Data:       data,
	}
}

// printManifests writes a YAML stream in the order in which its objects can be created.
func printManifests(w io.Writer, o options, keys clusterKeys) error {
	var manifests []manifest
	if !o.existingNamespace {
		manifests = append(manifests, manifest{
			APIVersion: "v1",
			Kind:       "Namespace",
			Metadata:   metadata{Name: quoted(o.namespace), Labels: namespaceLabels()},
		})
	}

	// cert-manager uses the same names, so it can take over this Secret.
	tls := map[string][]byte{"ca.crt": keys.nodes.CA, "tls.crt": keys.nodes.Cert, "tls.key": keys.nodes.Key}
	manifests = append(
		manifests,
		newSecret(keysSecret, o.namespace, keys.byName),
		newSecret(nodesSecret, o.namespace, tls),
	)

	var documents [][]byte
	for _, m := range manifests {
		document, err := yaml.Marshal(m)
		if err != nil {
			return err
		}
		documents = append(documents, document)
	}

	_, err := w.Write(bytes.Join(documents, []byte("---\n")))
	return err
}
