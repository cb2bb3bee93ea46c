package doctor

import "github.com/postroad/postroad/store/directory"

// Configured returns the findings that need only the configuration, as far as they apply to a server.
// `postroadctl check` shows the same ones. The judges of this package add what only a host knows.
func Configured(conf *directory.Configuration, server string) []Finding {
	var own []directory.Finding
	for _, f := range conf.Findings() {
		if f.AppliesTo(server) {
			own = append(own, f)
		}
	}
	return Shortened(fromDirectory(own))
}

func fromDirectory(all []directory.Finding) (found []Finding) {
	for _, f := range all {
		paste := ""
		if len(f.Patch) > 0 {
			paste = directory.PatchCommand(f.Object, f.Patch...)
		}
		found = append(found, Finding{Code: f.Code, Result: Warn, Object: f.Object.String(), Text: f.Text, Cure: f.Cure, Paste: paste})
	}
	return found
}
