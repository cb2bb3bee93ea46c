package setup

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// objects returns the configuration that the answers describe.
func (a Answers) objects(path string) ([]*directoryv1.Object, error) {
	text, err := a.organization(path)
	if err != nil {
		return nil, err
	}
	objs, err := document.DecodeYAML(bytes.NewReader(text), organizationFile)
	if err != nil {
		return nil, err
	}
	return a.withPlaceholder(objs)
}

// withPlaceholder gives a relay that awaits its provider a disabled connector, which makes mail wait.
// Without a connector, mail would go straight to the MX hosts.
func (a Answers) withPlaceholder(objs []*directoryv1.Object) ([]*directoryv1.Object, error) {
	if !a.AwaitsProvider() {
		return objs, nil
	}
	bridgeheads := strconv.Quote(a.Server)
	if a.EveryHostSends {
		bridgeheads = ""
	}
	connector, err := document.DecodeYAML(strings.NewReader(fmt.Sprintf(
		`{kind: SMTPConnector, name: internet, spec: {routingGroup: %q, localBridgeheads: [%s], addressSpaces: ["SMTP:*"], disabled: true, reserveQuota: %t}}`,
		a.Group, bridgeheads, a.ReservesQuota)), "postroad init")
	return overlay(connector, objs), err
}

// overlay returns the objects of top, and those of base that top does not replace.
func overlay(base, top []*directoryv1.Object) []*directoryv1.Object {
	return append(slices.DeleteFunc(slices.Clone(base), func(o *directoryv1.Object) bool { return counterpart(top, o) != nil }), top...)
}

// counterpart returns the object of the same kind and name, or nil.
func counterpart(objs []*directoryv1.Object, of *directoryv1.Object) *directoryv1.Object {
	if i := slices.IndexFunc(objs, func(o *directoryv1.Object) bool { return directory.KeyOf(o) == directory.KeyOf(of) }); i >= 0 {
		return objs[i]
	}
	return nil
}
