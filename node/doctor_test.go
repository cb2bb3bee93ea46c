package node

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/postroad/postroad/node/admin/doctor"
	words "github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/observe/runs"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// causesIn lists the faults that no other fault explains.
func causesIn(findings []*doctorv1.Finding) string {
	var causes []string
	for _, f := range findings {
		if f.GetResult() >= doctor.Warn && f.GetCausedBy() == "" {
			causes = append(causes, f.GetResult().String()[7:]+" "+f.GetCode()+" "+f.GetObject())
		}
	}
	return strings.Join(causes, "; ")
}

// awaitCauses waits until the checks of the host and the cluster find exactly these causes.
func (c *cluster) awaitCauses(want string) {
	c.t.Helper()
	req := &doctorv1.ExamineRequest{AllNodes: true}
	for _, check := range doctor.Checks() {
		if check.Area <= doctor.Cluster {
			req.Checks = append(req.Checks, check.Code)
		}
	}
	api := doctorv1.NewDoctorServiceClient(c.api("paris-2"))
	eventually(c.t, patience, func() error {
		m, err := api.Examine(c.t.Context(), req)
		text := words.Diagnosis(m, false)
		if err == nil && causesIn(m.GetFindings()) != want {
			err = fmt.Errorf("want %q, got:\n%s", want, text)
		} else if want != "" {
			c.t.Log("\n" + text)
		}
		return err
	})
}

func (c *cluster) awaitMayStop(node, want string) {
	c.t.Helper()
	api := doctorv1.NewDoctorServiceClient(c.api("paris-2"))
	eventually(c.t, patience, func() error {
		m, err := api.MayStop(c.t.Context(), &doctorv1.MayStopRequest{Node: node})
		if text := words.MayStop(m, false); err == nil && (!strings.Contains(strings.Join(strings.Fields(text), " "), want) || m.GetMayStop() == strings.Contains(text, "FAIL")) {
			err = fmt.Errorf("want %q, got:\n%s", want, text)
		}
		return err
	})
}

func (c *cluster) doctorOfAFieldFromTheFuture() {
	o := c.object("VirtualServer", "berlin-1-smtp")
	o.GetVirtualServer().ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 9999, protowire.VarintType), 1))
	c.apply(o)
	c.awaitCauses("WARN filter-ignored VirtualServer/berlin-1-smtp")
	req := &doctorv1.ExamineRequest{AllNodes: true, Checks: []string{doctor.FilterIgnored}}
	m, err := doctorv1.NewDoctorServiceClient(c.api("paris-2")).Examine(c.t.Context(), req)
	if found := m.GetFindings(); err != nil || len(found) != 1 || !slices.Equal(found[0].GetNodes(), []string{"berlin-1"}) {
		c.t.Errorf("want one warning that names berlin-1, got %v and %v", found, err)
	}
	if _, _, err := c.directory.Undo(c.t.Context(), c.object("VirtualServer", "berlin-1-smtp").GetMetadata().GetRevision(), false, false); err != nil {
		c.t.Fatal(err)
	}
	c.awaitCauses("")
}

func (c *cluster) doctorOfVirtualServer() {
	const object = " VirtualServer/oslo-1-smtp"
	at := c.members["oslo-1"].smtp
	host, _, _ := net.SplitHostPort(at)
	taken, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		c.t.Fatal(err)
	}
	defer taken.Close()
	other := c.issue(trust.Name{Organization: "example", Role: trust.RoleServer, Name: "other"})
	for _, step := range []struct {
		want   string
		change func(*directoryv1.VirtualServer)
	}{
		{"FAIL port-taken" + object, func(v *directoryv1.VirtualServer) { v.Bindings = []string{at, taken.Addr().String()} }},
		{"FAIL cert-unreadable" + object, func(v *directoryv1.VirtualServer) {
			v.Tls = &directoryv1.ServerTLS{CertificateFile: other.Cert, KeyFile: other.Key + ".missing"}
		}},
		{"WARN cert-wrong-name" + object, func(v *directoryv1.VirtualServer) {
			v.Tls = &directoryv1.ServerTLS{CertificateFile: other.Cert, KeyFile: other.Key}
		}},
		{"FAIL password-file" + object, func(v *directoryv1.VirtualServer) {
			v.SmartHost = "[127.0.0.1]:1"
			v.Outbound = &directoryv1.Outbound{Credentials: &directoryv1.OutboundCredentials{User: "u", PasswordFile: filepath.Join(c.dir, "missing")}}
		}},
		{"FAIL node-refuses-mail Server/oslo-1", func(v *directoryv1.VirtualServer) { v.State = directoryv1.RunState_RUN_STATE_STOPPED }},
		{"", func(*directoryv1.VirtualServer) {}},
	} {
		c.edit("oslo-1-smtp", func(v *directoryv1.VirtualServer) {
			v.Bindings = []string{at}
			v.Tls = nil
			v.SmartHost = ""
			v.Outbound = nil
			v.State = 0
			step.change(v)
		})
		c.awaitCauses(step.want)
	}
}

// doctorOfStoppedNode is `postroad doctor`.
func (c *cluster) doctorOfStoppedNode(name string) {
	t := c.t
	m := c.members[name]
	path := filepath.Join(c.dir, "node.yaml")
	expect := func(want string, change func(*Config)) {
		t.Helper()
		cfg := m.cfg
		change(&cfg)
		text, err := yaml.Marshal(cfg)
		if err == nil {
			err = os.WriteFile(path, text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		found, _ := Diagnose(t.Context(), path)
		t.Log("\n" + words.Diagnosis(found, false))
		if causesIn(found.GetFindings()) != want {
			t.Errorf("want %q", want)
		}
	}
	expect("", func(*Config) {})
	expect("FAIL config-invalid "+path, func(c *Config) { c.Gossip = "691" })
	expect("FAIL cert-wrong-name Server/"+name, func(cfg *Config) { cfg.TLS = c.members["oslo-1"].cfg.TLS })
	expect("FAIL port-taken admin port", func(cfg *Config) { cfg.Admin = c.members["oslo-1"].cfg.Admin })
	expect("FAIL disk-full "+m.cfg.Data, func(c *Config) { c.MinFree = 1 << 60 })
	expect("FAIL server-unknown Server/new", func(cfg *Config) {
		cfg.Name = "new"
		cfg.Data = filepath.Join(c.dir, "new")
		cfg.TLS = c.issue(trust.Name{Organization: "example", Role: trust.RoleServer, Name: "new"})
	})
	expect("FAIL cert-expired Server/"+name, func(cfg *Config) {
		cfg.TLS.Cert, cfg.TLS.Key = path+".crt", path+".key"
		holder := trust.Name{Organization: "example", Role: trust.RoleServer, Name: name}
		if err := c.ca.Issue(holder, nil, cfg.TLS.Cert, cfg.TLS.Key, time.Now().AddDate(-5, 0, 0)); err != nil {
			t.Fatal(err)
		}
	})
	killed := filepath.Join(c.dir, "killed")
	if err := os.Mkdir(killed, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"", "", "", "FAIL node-killed Server/" + name} { // The first start follows no kill.
		if _, err := runs.Begin(killed, time.Now()); err != nil {
			t.Fatal(err)
		}
		expect(want, func(cfg *Config) { cfg.Data = killed })
	}
	taken, err := net.Listen("tcp", m.smtp)
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	expect("FAIL port-taken VirtualServer/"+name+"-smtp", func(*Config) {})
}
