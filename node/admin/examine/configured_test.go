package examine

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	"github.com/postroad/postroad/store/directory"
)

// provocations has a configuration for each code that the configuration alone can fail.
func provocations() map[string]string {
	const second = "---\n{kind: Server, name: paris-2, spec: {routingGroup: paris, fqdn: two.example.com$MORE}}\n"
	const other = "---\n{kind: VirtualServer, name: other, spec: {server: paris-1, bindings: [':26'], $MORE}}\n"
	const provider = "---\n{kind: SMTPConnector, name: out, spec: {routingGroup: paris, addressSpaces: ['*'], credentials: {user: u, passwordFile: /p}, $MORE}}\n"
	with := func(object, more string) string { return withSettings("") + strings.Replace(object, "$MORE", more, 1) }
	return map[string]string{
		doctor.WideNetworks:       withSettings("relay: {networks: [11.0.0.0/9]}, protocol: {xclientNetworks: [11.0.0.0/9]}"),
		doctor.CleartextPasswords: withSettings("authentication: {basicInClear: true}"),
		doctor.InternalCert:       with(other, "preset: submission, authentication: {dovecotSocket: /auth}"),
		doctor.OldDevices:         with(other, "clients: [10.0.0.9], oldDevices: {tls: true}, tls: {certificateFile: /mx.crt, keyFile: /mx.key}"),
		doctor.RateLimitGap:       with(other, "rateLimits: [{per: account, recipients: 10, period: 1h}]"),
		doctor.Devices:            with("---\n{kind: Device, name: d, spec: {virtualServers: [mx], addresses: [$MORE]}}", "11.0.0.0/9"),
		doctor.RuleAddress: with("---\n{kind: SMTPConnector, name: out, spec: {routingGroup: paris, addressSpaces: ['*'], disabled: true}}\n"+
			"---\n{kind: MailRule, name: r, spec: {match: size > 1MB, action: redirect, to: $MORE}}", "'connector:out'"),
		doctor.SharedPort: with(second, ", smtpAddress: '10.0.0.2:25'") +
			strings.NewReplacer("$MORE", "clients: [10.0.0.0/8], protocol: {without: [STARTTLS]}", ":26", ":25").Replace(other),
		doctor.ProviderSenders: with(provider, "preset: google-relay") +
			"---\n{kind: MailRule, name: one-sender, spec: {match: connector != out, action: rewrite, addresses: [{to: devices@example.com}]}}",
		doctor.PasswordEnding:    with(provider, "smartHosts: ['smtp.office365.com:587']"),
		doctor.OutsideRecipients: with(provider, "preset: microsoft365-hve"),
		doctor.LoginWithoutHost:  with(provider, "tls: required"),
		doctor.UnsignedOrders:    with(second, ", hashedRecipients: true"),
		doctor.SmallSizeLimit:    withSettings("limits: {maxMessageSize: 2048}"),
		doctor.OpenRelay:         with(second, ", perimeter: true") + "---\n{kind: VirtualServer, name: edge, spec: {server: paris-2, relay: {networks: [10.0.0.0/8]}}}",
	}
}

// A host with a private address adds nothing to what the configuration shows.
func TestCheckAndDoctorNameTheSameObjects(t *testing.T) {
	samples := provocations()
	var codes []string
	for code := range samples {
		codes = append(codes, code)
	}
	scenarios, _ := filepath.Glob("../../../deploy/scenarios/*.yaml")
	tested, _ := filepath.Glob("../../../test/e2e/*/testdata/organization.yaml")
	if len(scenarios) == 0 || len(tested) == 0 {
		t.Fatal("the sample configurations have moved")
	}
	for _, file := range append(scenarios, tested...) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		samples[strings.TrimPrefix(file, "../../../")] = string(text)
	}
	for name, yaml := range samples {
		t.Run(name, func(t *testing.T) {
			yaml = strings.ReplaceAll(yaml, "$DNS", "127.0.0.1:53") // none of these checks asks DNS
			if !strings.Contains(yaml, "name: paris-1") {           // the rig runs as that server
				yaml += "\n---\n{kind: RoutingGroup, name: rig}\n---\n{kind: Server, name: paris-1, spec: {routingGroup: rig, fqdn: rig.example.test}}"
			}
			checked := checkedFindings(t, yaml)
			if examined := examinedFindings(t, yaml, codes); !slices.Equal(checked, examined) {
				t.Errorf("check:  %q\ndoctor: %q", checked, examined)
			}
			provoked := slices.ContainsFunc(checked, func(line string) bool { return strings.HasPrefix(line, name+" ") })
			if slices.Contains(codes, name) && !provoked {
				t.Errorf("check gives only %q", checked)
			}
		})
	}
}

// checkedFindings returns the code and the object of each warning of check that has a code.
func checkedFindings(t *testing.T, yaml string) (lines []string) {
	_, warnings := directory.CheckOffline(testnode.Objects(t, []byte(yaml)))
	for _, w := range warnings {
		if code := regexp.MustCompile(`\[([a-z-]+)\]$`).FindStringSubmatch(w.Rule); code != nil {
			lines = append(lines, code[1]+" "+w.Kind+"/"+w.Name)
		}
	}
	slices.Sort(lines)
	return lines
}

// examinedFindings returns the code and the object of each warning that doctor shows for all servers together.
func examinedFindings(t *testing.T, yaml string, codes []string) (lines []string) {
	n := newWorldRig(t, yaml, "", "").node
	var all []*doctorv1.Finding
	for _, s := range n.Stages.Catalog.Config().Servers() {
		n.Host.Name = s.Name
		w := n.newWorld()
		w.self = s
		w.addresses = func() []netip.Addr { return []netip.Addr{netip.MustParseAddr("10.0.0.1")} }
		w.lookUp = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
		w.gateways = func() []netip.Addr { return nil }
		all = append(all, Run(t.Context(), s.Name, w.exams(), Only(codes))...)
	}
	for _, f := range doctor.Fold(all) {
		if f.GetResult() == doctor.Warn {
			lines = append(lines, f.GetCode()+" "+f.GetObject())
		}
	}
	slices.Sort(lines)
	return lines
}
