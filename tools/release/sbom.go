package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/CycloneDX/cyclonedx-go"
)

// sbom writes the software bill of materials: the licence texts for people, and CycloneDX for vulnerability
// scanners.
func sbom(ctx context.Context, r *release) error {
	if err := r.readComponents(ctx); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(r.out, "granary_"+r.version+"_licences.txt"), r.licences, 0o644); err != nil {
		return err
	}
	bom := cyclonedx.NewBOM()
	bom.Metadata = &cyclonedx.Metadata{
		Timestamp: r.time.Format("2006-01-02T15:04:05Z"),
		Component: &cyclonedx.Component{
			BOMRef:     "granary",
			Type:       cyclonedx.ComponentTypeApplication,
			Name:       "granary",
			Version:    r.version,
			Licenses:   licences("Apache-2.0"),
			PackageURL: "pkg:golang/granary.dev/granary@v" + r.version,
		},
	}
	list := make([]cyclonedx.Component, 0, len(r.components))
	for _, c := range r.components {
		list = append(list, sbomComponent(c))
	}
	bom.Components = &list
	return create(filepath.Join(r.out, "granary_"+r.version+"_sbom.cdx.json"), func(w io.Writer) error {
		return cyclonedx.NewBOMEncoder(w, cyclonedx.BOMFileFormatJSON).SetPretty(true).Encode(bom)
	})
}

func sbomComponent(c component) cyclonedx.Component {
	out := cyclonedx.Component{
		BOMRef:   strings.TrimSuffix(c.Name+"@"+c.Version, "@"),
		Type:     cyclonedx.ComponentTypeLibrary,
		Name:     c.Name,
		Version:  c.Version,
		Licenses: licences(c.Licences...),
	}
	switch c.Kind {
	case "module":
		out.PackageURL = "pkg:golang/" + c.Name + "@" + c.Version
	case "model":
		out.Type = cyclonedx.ComponentTypeMachineLearningModel
	case "data":
		out.Type = cyclonedx.ComponentTypeData
	}
	properties := make([]cyclonedx.Property, 0, len(c.Programs))
	for _, p := range c.Programs {
		properties = append(properties, cyclonedx.Property{Name: "granary:program", Value: p})
	}
	out.Properties = &properties
	return out
}

func licences(ids ...string) *cyclonedx.Licenses {
	all := make(cyclonedx.Licenses, 0, len(ids))
	for _, id := range ids {
		all = append(all, cyclonedx.LicenseChoice{License: &cyclonedx.License{ID: id}})
	}
	return &all
}
