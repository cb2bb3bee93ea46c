package reference

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail/provider"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestEachPresetHasItsRowAndItsPlaceInTheChart(t *testing.T) {
	var presets []string
	for number := 1; number < len(directoryv1.ConnectorPreset_name); number++ {
		presets = append(presets, directory.PresetName(&directoryv1.SMTPConnector{Preset: directoryv1.ConnectorPreset(number)}))
	}
	if rows := provider.Names(nil); !slices.Equal(rows, presets) {
		t.Errorf("the table of providers has %q, and the enum has %q", rows, presets)
	}
	var schema struct {
		Properties struct{ Provider struct{ Enum []string } }
	}
	text, err := os.ReadFile("../../deploy/helm/postroad/values.schema.json")
	if err == nil {
		err = json.Unmarshal(text, &schema)
	}
	if err != nil {
		t.Fatal(err)
	}
	chart := slices.Sorted(slices.Values(schema.Properties.Provider.Enum))
	if want := slices.Sorted(slices.Values(append(presets, ""))); !slices.Equal(chart, want) {
		t.Errorf("the chart offers %q, want %q", chart, want)
	}
}

func TestTheManualHasTheHostAndTheLimitsOfEachPreset(t *testing.T) {
	page, err := os.ReadFile("../providers.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range provider.Names(nil) {
		p := provider.Named(name)
		row := regexp.MustCompile("(?m)^\\| `" + name + "` \\|([^|]*)\\|[^|]*\\|([^|]*)\\|$").FindStringSubmatch(string(page))
		if row == nil {
			t.Errorf("providers.md has no row for %s", name)
			continue
		}
		if host := p.SmartHost("example.com", "REGION", false); !strings.Contains(strings.ToLower(row[1]), "`"+host+"`") {
			t.Errorf("%s: the manual has the host%s, and the table has %s", name, row[1], host)
		}
		var want []string
		l := p.Limits
		for _, limit := range []int32{l.Connections, l.MessagesPerMinute, l.MessagesPerDay, l.RecipientsPerDay, l.RecipientsPerMessage, int32(l.MessageSize >> 20)} {
			if limit > 0 {
				want = append(want, strconv.Itoa(int(limit)))
			}
		}
		if got := regexp.MustCompile(`\d+`).FindAllString(strings.ReplaceAll(row[2], ",", ""), -1); !slices.Equal(got, want) {
			t.Errorf("%s: the manual has the limits %v, and the table has %v", name, got, want)
		}
	}
}
