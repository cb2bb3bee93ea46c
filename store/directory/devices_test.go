package directory_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/postroad/postroad/store/directory"
)

const deviceText = "kind: Device\nname: scanner\nspec: {%s}"

func TestDevicesThatAreRefused(t *testing.T) {
	const others = "\n---\n{kind: Device, name: fax, spec: {addresses: [10.9.0.0/24]}}" +
		"\n---\n{kind: VirtualServer, name: people, spec: {server: paris-1, bindings: [':27'], preset: submission}}"
	for spec, want := range map[string]string{
		"addresses: [10.1.0.40, 10.1.0.48/28, 10.1.1.1-10.1.1.9, 'fd00::7']": "",
		"addresses: [10.1.0.40/24]":                        "write 10.1.0.40 for the device alone, or 10.1.0.0/24 for the network",
		"addresses: ['fd00::7/64']":                        "write fd00::7 for the device alone",
		"addresses: [0.0.0.0/0]":                           "open relay",
		"addresses: [10.9.1.1-110.9.1.9]":                  "open relay",
		"addresses: [16.0.0.0/8, 18.0.0.0/8]":              "open relay",
		"addresses: [10.9.0.7]":                            "belongs to Device/fax too",
		"addresses: [10.1.0.40], virtualServers: [people]": "requires a sign-in",
	} {
		err := directory.Invalid(directory.Validate(withDocuments(t, fmt.Sprintf(deviceText, spec)+others)))
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("{%s}: got %v, want %q", spec, err, want)
		}
	}
}

func TestWhereADeviceMayRelay(t *testing.T) {
	for _, c := range []struct {
		server, device string
		may            bool
	}{
		{"relay: {only: true}", "", true},
		{"preset: relay", "", true},
		{"relay: {networks: [10.2.0.0/16]}", "", false},
		{"relay: {networks: [10.2.0.0/16]}", "virtualServers: [x]", true},
		{"relay: {only: true}", "virtualServers: [other]", false},
		{"relay: {only: true, scanner: inbound, networks: ['::1']}", "", false},
	} {
		objects := decodeAll(t, fmt.Sprintf(deviceText, "addresses: [10.1.0.40], "+c.device)+
			"\n---\nkind: VirtualServer\nname: x\nspec: {server: paris-1, "+c.server+"}")
		for _, o := range objects {
			o.Metadata.Guid = uuid.NewString()
		}
		conf, err := directory.NewConfiguration(1, objects)
		if err != nil {
			t.Fatal(err)
		}
		v, _ := conf.VirtualServer("x")
		if v.Devices.Has(netip.MustParseAddr("::ffff:10.1.0.40")) != c.may || v.Devices.Has(netip.MustParseAddr("10.1.0.41")) {
			t.Errorf("%+v: the virtual server has the devices %v", c, v.Devices.Ranges())
		}
	}
}
