package document

import (
	"fmt"
	"strings"
	"testing"
)

const (
	deviceList  = "kind: Device\nname: d\nspec:\n  addresses:\n"
	foldedPair  = "    - 10.9.0.44\n     - 10.9.3.9\n"
	listenerTop = "kind: VirtualServer\nname: v\nspec:\n"
)

func TestFoldedRanges(t *testing.T) {
	for text, line := range map[string]int{
		deviceList + foldedPair:                                          6,
		strings.ReplaceAll(deviceList+foldedPair, "\n", "\r\n"):          6,
		"{kind: RoutingGroup, name: g}\n---\n" + deviceList + foldedPair: 8,
		deviceList + "    - 10.9.0.1\n" + foldedPair:                     7,
		deviceList + foldedPair + "# 10.9.0.44 - 10.9.3.9":               6,
		deviceList + "    - 10.9.0.44\n\n     -10.9.3.9 # lab":           7,
		deviceList + "    - fd00::1\n     - FD00::1:9":                   6,
		deviceList + "    [10.9.0.44\n    - 10.9.3.9]":                   6,
		listenerTop + "  clients:\n" + foldedPair:                        6,
		listenerTop + "  relay:\n   networks:\n" + foldedPair:            7,
		listenerTop + "  rateLimits:\n  - except:\n" + foldedPair:        7,
		listenerTop + "  protocol:\n   proxyNetworks:\n" + foldedPair:    7,

		deviceList + "    - 10.9.0.44\n    - 10.9.3.9":                             0,
		deviceList + "    - 10.9.0.1\n    - 10.9.0.44 - 10.9.3.9\n    - 10.9.4.1":  0,
		deviceList + "    - 10.9.0.44\n    - 10.9.3.9\n    - 10.9.0.44 - 10.9.3.9": 0,
		deviceList + "    - >-\n      10.9.0.44 - 10.9.3.9,\n      10.9.4.1":       0,
		deviceList + "    - 10.9.0.1\n  note: 10.9.0.44\n    - 10.9.3.9":           0,
	} {
		objs, folds, err := ReadYAML(strings.NewReader(text), "f")
		if err != nil || len(folds) != min(line, 1) {
			t.Errorf("%s\ngot %v, %v", text, folds, err)
			continue
		}
		if _, err := folds.ReviewEdit(nil); line > 0 && !strings.HasPrefix(fmt.Sprint(err), fmt.Sprintf("f: line %d: ", line)) {
			t.Errorf("%s\ngot %v, want line %d", text, err, line)
		}
		if warnings, err := folds.ReviewEdit(objs[len(objs)-1]); err != nil || len(warnings) != len(folds) {
			t.Errorf("%s\nonce stored: got %v, %v", text, warnings, err)
		}
	}
}

func TestOnlyTheSameRangeInTheSameFieldCountsAsStored(t *testing.T) {
	for _, stored := range []string{"clients: [10.0.0.0/8]", "clients: [10.9.0.44, 10.9.3.9]", "connectionControl: {networks: [10.9.0.44-10.9.3.9]}"} {
		objs, folds, err := ReadYAML(strings.NewReader(listenerTop+"  "+stored+"\n---\n"+listenerTop+"  clients:\n"+foldedPair), "f")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := folds.ReviewEdit(objs[0]); err == nil {
			t.Errorf("%s excuses the fold", stored)
		}
	}
}

func TestPatchRefusesAFoldedRange(t *testing.T) {
	if _, err := ParsePatch("VirtualServer", "relay=networks:\n"+foldedPair, nil); !strings.Contains(fmt.Sprint(err), "line 3: two lines are joined") {
		t.Errorf("got %v", err)
	}
}
