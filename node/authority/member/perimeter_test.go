//go:build integration

package member

import (
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestPerimeterNameWithoutServerIsReported(t *testing.T) {
	core, logged := observer.New(zap.WarnLevel)
	e, err := Start(t.Context(), Config{Dir: t.TempDir(), Logger: zap.New(core), Perimeter: Perimeter{Servers: []string{"PARIS-1", "mx-9"}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Stop)
	eventually(t, "the log names them", func() bool { return logged.FilterMessage("perimeter_unknown").Len() > 0 })
	d := openDirectory(t, e.Endpoints())
	apply(t, d, loadThreeSites(t)...)
	var warnings []string
	eventually(t, "the member answers", func() bool {
		warnings = d.Members(t.Context())[0].GetWarnings()
		return len(warnings) > 0
	})
	if len(warnings) != 1 || !strings.Contains(warnings[0], `"mx-9"`) {
		t.Errorf("warnings %q, want one of mx-9", warnings)
	}
}
