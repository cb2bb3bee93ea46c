package steward

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/cmd/postroad/steward/kube"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const required = "domain: example.com\nhostname: relay.example.com\nadmin: ada\n"

func objectsOf(t *testing.T, settings, own string) (map[string]*directoryv1.Object, error) {
	s := &steward{release: release{name: "relay", namespace: "mail"}}
	v := valuesOf(&kube.ConfigMap{Data: map[string]string{settingsKey: settings, objectsKey: own}})
	objs, err := v.objects(t.Context(), s.release, "")
	if err != nil {
		return nil, err
	}
	byKey := map[string]*directoryv1.Object{}
	for _, o := range objs {
		byKey[directory.KeyOf(o).String()] = o
	}
	return byKey, directory.Invalid(directory.Validate(append(objs, s.newServer("example"))))
}

func TestValuesCoverAllPods(t *testing.T) {
	folder := t.TempDir()
	password := filepath.Join(folder, "password")
	url := filepath.Join(folder, "url")
	for path, text := range map[string]string{password: "Correct-Horse-7", url: "https://ping.example.net/1"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	objs, err := objectsOf(t, required+"provider: gmail\nsender: devices@example.com\nproviderSecretFile: "+password+
		"\ntlsSecret: public\nchannel: heartbeat\nchannelUrlFile: "+url, "{kind: Organization, name: example, spec: {maxMessageSize: 10MiB}}")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"mx", "submission"} {
		v := objs["VirtualServer/"+name].GetVirtualServer()
		if v.GetRoutingGroup() != routingGroup || v.GetFqdn() != "relay.example.com" || v.GetTls().GetKeyFile() != "/run/secrets/postroad/public/tls.key" {
			t.Errorf("%s is %v", name, v)
		}
	}
	if relay := objs["VirtualServer/mx"].GetVirtualServer().GetRelay(); len(relay.GetNetworks()) > 0 || !relay.GetOnly() {
		t.Errorf("by default, port 25 has %v", relay)
	}
	if c := objs["SMTPConnector/internet"].GetSmtpConnector(); c.GetCredentials().GetPasswordFile() != password || len(c.GetLocalBridgeheads()) > 0 {
		t.Errorf("the connector is %v", c)
	}
	if c := objs["Channel/heartbeat"].GetChannel(); c.GetUrlFile() != url || len(c.GetServers()) > 0 {
		t.Errorf("the channel is %v", c)
	}
	if o := objs["Organization/example"]; !directory.IsStrict(o) || o.GetOrganization().GetSecondCopy() == nil {
		t.Errorf("an Organization that sets a size has lost a protection: %v", o)
	}
}

func TestBadValuesAreNamed(t *testing.T) {
	for _, c := range []struct{ settings, own, want string }{
		{"hostname: relay.example.com\nadmin: ada", "", "domain: a value is required"},
		{required + "relayNetworks: [0.0.0.0/0]", "", "relayNetworks: "},
		{required + "provider: gmail\nsender: a@example.com", "", "providerSecretFile: a value is required"},
		{required + "providerUser: a", "", "providerUser: also give provider or smartHost"},
		{required + "ofANewerChart: true", "", "ofANewerChart"},
		{required, "{kind: Server, name: relay-1, spec: {routingGroup: office, fqdn: a.example.com}}", "comes and goes with its pod"},
		{required, "{kind: VirtualServer, name: old, spec: {server: relay-1}}", "names the pod relay-1"},
		{required, "{kind: Organization, name: other}", "is called example"},
		{required, "{kind: Account, name: shop, spec: {passwordFile: /run/secrets/postroad/no/such}}", `Account/shop: the pods do not mount the Secret no; add no to the value secrets`},
		{required, "{kind: Account, name: shop, spec: {passwordFile: /no/such}}", "Account/shop: passwordFile"},
		{required, "{kind: Acount, name: shop}", "Acount"},
	} {
		if _, err := objectsOf(t, c.settings, c.own); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestNamesOfARelease(t *testing.T) {
	r, ordinal, err := releaseOf("mail-2-postroad-10", "mail", "search mail.svc.k8s.example. svc.k8s.example\nnameserver 10.0.0.10\n")
	if err != nil || ordinal != 10 || r.host(1) != "mail-2-postroad-1.mail-2-postroad-nodes.mail.svc.k8s.example" {
		t.Errorf("got %s, %d, %v", r.host(1), ordinal, err)
	}
	r.clusterDomain = ""
	if got := r.serviceNames("relay"); !slices.Equal(got, []string{"relay", "relay.mail", "relay.mail.svc"}) {
		t.Errorf("without a cluster domain, the names are %v", got)
	}
	for _, name := range []string{"relay", "7", "relay-01", "relay-6d5f9c-x2v", ""} {
		if _, _, err := releaseOf(name, "mail", ""); err == nil {
			t.Errorf("%q passes for a pod of a StatefulSet", name)
		}
	}
}

func TestOnlyANewReleaseCompletesAddresses(t *testing.T) {
	v := valuesOf(&kube.ConfigMap{Data: map[string]string{settingsKey: required}})
	apply := func(want bool, stored []*directoryv1.Object) (listeners []*directoryv1.Object) {
		t.Helper()
		objs, err := v.objects(t.Context(), release{name: "relay", namespace: "mail"}, "", stored...)
		listeners = slices.DeleteFunc(objs, func(o *directoryv1.Object) bool { return o.GetVirtualServer() == nil })
		if err != nil || len(listeners) != 2 {
			t.Fatalf("%v, %v", listeners, err)
		}
		for _, o := range listeners {
			if o.GetVirtualServer().GetCompleteAddresses() != want {
				t.Errorf("want completeAddresses to be %t in %v", want, o)
			}
		}
		return listeners
	}
	stored := apply(true, apply(true, nil))
	for _, o := range stored {
		o.GetVirtualServer().CompleteAddresses = false
	}
	apply(false, stored)
}
