package main

import (
	"errors"
	"fmt"
	"io"
	"slices"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

// completeSBOM gives the SBOM of `cyclonedx-gomod bin` the licences that the notices have, and makes it reproducible.
//
// The tool's own flag -licenses would not do. It names one licence for each module and none for Go, it tries to
// download Postroad itself, and its comparison of texts has a time limit, so a busy machine can change the result.
func completeSBOM(w io.Writer, r io.Reader, modules []*module) error {
	var bom cdx.BOM
	if err := cdx.NewBOMDecoder(r, cdx.BOMFileFormatJSON).Decode(&bom); err != nil {
		return fmt.Errorf("reading the SBOM: %w", err)
	}
	if bom.Metadata == nil || bom.Metadata.Component == nil || bom.Components == nil {
		return errors.New("the SBOM describes no program")
	}
	if len(*bom.Components) != len(modules) {
		return fmt.Errorf("the SBOM has %d modules, but the program has %d", len(*bom.Components), len(modules))
	}
	bom.Metadata.Component.Licenses = licenceChoice([]string{ownLicence})
	for i, c := range *bom.Components {
		at := slices.IndexFunc(modules, func(m *module) bool { return m.path == c.Name && m.version == c.Version })
		if at < 0 {
			return fmt.Errorf("the SBOM has %s %s, but the program does not", c.Name, c.Version)
		}
		(*bom.Components)[i].Licenses = licenceChoice(modules[at].licences)
	}

	// The tool records the hashes of its own file, which depend on the folder where it was built.
	if tools := bom.Metadata.Tools; tools != nil && tools.Tools != nil {
		for i := range *tools.Tools {
			(*tools.Tools)[i].Hashes = nil
		}
	}
	return cdx.NewBOMEncoder(w, cdx.BOMFileFormatJSON).SetPretty(true).SetEscapeHTML(false).Encode(&bom)
}

func licenceChoice(licences []string) *cdx.Licenses {
	if len(licences) == 1 {
		return &cdx.Licenses{{License: &cdx.License{ID: licences[0]}}}
	}
	return &cdx.Licenses{{Expression: expression(licences)}}
}
