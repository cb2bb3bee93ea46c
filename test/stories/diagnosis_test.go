package stories

import (
	"cmp"
	"context"
	"crypto/tls"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/postroad/postroad/node/admin"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/examine"
	"github.com/postroad/postroad/node/admin/operator"
	"github.com/postroad/postroad/node/alerting"
	"github.com/postroad/postroad/node/observe/devices"
	"github.com/postroad/postroad/node/observe/handover"
	"github.com/postroad/postroad/node/observe/top"
	"github.com/postroad/postroad/node/pipeline"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/catalog"
	"github.com/postroad/postroad/store/directory"
)

// isSimulated reports whether the rig has what a check looks at. It has mail, connectors and smart hosts, but no machine, DNS or etcd.
func isSimulated(code string) bool {
	check, _ := doctor.Lookup(code)
	switch code {
	case doctor.SmartHost, doctor.SmartHostName, doctor.SmartHostTLS, doctor.SmartHostLogin, doctor.SmartHostRecovered, doctor.OutboundPort,
		doctor.ClientsLockedOut:
		return true
	case doctor.NameUnresolved, doctor.PathMTU, doctor.HostHidden, doctor.NotStrict, doctor.NoIssuer, doctor.NoRecoveryKey, doctor.BackupOverdue,
		doctor.TrustRecord, doctor.OldAuthority, doctor.FilterIgnored, doctor.SingleExit, doctor.SingleHub:
		return false
	}
	return check.Area == doctor.Cluster && !strings.HasPrefix(code, "etcd-")
}

func simulatedOf(codes []string) []string {
	return slices.DeleteFunc(slices.Clone(codes), func(code string) bool { return !isSimulated(code) })
}

// countMail adds the parts that count a node's mail for `status`. They start before the tracking log.
func (r *relay) countMail(w *world, c *pipeline.Config) {
	r.top = top.New(filepath.Join(c.Data, "top"), prometheus.NewRegistry(), c.Logger)
	r.run(w.t, r.top.Run)
	r.devices = devices.Open(filepath.Join(c.Data, "device-records"), c.Logger, time.Now())
	r.run(w.t, r.devices.Run)
	c.Top, c.Devices = r.top.Add, r.devices
}

// diagnose starts the admin API, and with diagnosis the checks and the alerts, wired as in package node.
func (r *relay) diagnose(w *world) {
	name := r.Self.Name
	r.atStop(r.Catalog.Subscribe(func(conf *directory.Configuration) { r.devices.Follow(conf, name, time.Now()) }))
	self := nodeView{Operator: operator.New(r.Pipeline), relay: r, started: time.Now()}
	checks := &examine.Node{
		Host: examine.Host{Name: name, Organization: "example", Data: r.Data}, Stages: r.Pipeline, Operator: self.Operator, Status: self.Status,
		Started: self.started, LastSent: r.devices.LastSent, FormerClients: r.devices.FormerClients,
	}
	alerts := alerting.New(alerting.Config{
		Server: name, File: filepath.Join(r.Data, "notices"), Directory: r.Catalog.Config, Channels: pager{w.journal}, Logger: r.Logger,
	})
	server, err := admin.New(admin.Config{
		Name: name, Listener: w.lan.Listen(directory.AdminAddress(r.Self.Spec)), Dial: r.Dial, Logger: r.Logger,
		TLS: r.Identity.ServerTLS(), ClientTLS: r.Identity.ClientTLS, Verify: r.Identity.Verify,
		FromNode: func(s tls.ConnectionState) bool {
			_, ok := r.Identity.PeerServer(s)
			return ok
		},
		Node: self, Directory: healthyEtcd{c: r.Catalog}, Catalog: catalogView{c: r.Catalog}, Configuration: r.Catalog.Config,
		Examiner: examiner{checks}, Flows: self.Operator, Notices: alerts, DeviceRecords: r.devices.Records, Sessions: r.devices.Sessions,
		SessionsOf: r.devices.SessionsOf, Handover: r.openHandover(w),
		Top: func(req *trackingv1.TopRequest) (*trackingv1.TopResponse, error) {
			_ = r.Tracking.Flush()
			return r.top.Top(req, time.Now(), slices.Collect(maps.Keys(handover.ShareOf(name, req.GetInherited())))...)
		},
	})
	must(w.t, err)
	server.SetReady(true)
	r.run(w.t, server.Run)
	if w.diagnosis {
		r.run(w.t, checks.WatchSignIns)
		r.run(w.t, func(ctx context.Context) error {
			return checks.WatchMovedClients(ctx, r.devices, server.SessionsElsewhere)
		})
		r.run(w.t, func(ctx context.Context) error { return alerts.Run(ctx, surveyor{server}) })
	}
}

func (r *relay) openHandover(w *world) *handover.Book {
	if !w.handsOver {
		return nil
	}
	book := handover.Open(handover.Config{Dir: r.Data, Name: r.Self.Name, Stores: map[string]handover.Store{"top": r.top},
		LowOnSpace: func() bool { return false }, Now: time.Now, Logger: r.Logger})
	r.atStop(r.Catalog.Subscribe(book.Observe))
	return book
}

// examiner runs only the simulated checks of a node.
type examiner struct{ *examine.Node }

func (e examiner) Examine(ctx context.Context, codes []string) []*doctorv1.Finding {
	wanted := examine.Only(codes)
	found := examine.Run(ctx, e.Host.Name, e.Exams(), func(c doctor.Check) bool { return wanted(c) && isSimulated(c.Code) })
	if doctor.AsksStanding(codes) {
		found = append(found, e.Standing(ctx)...)
	}
	return found
}

func (examiner) HiddenHosts(context.Context, string) []*doctorv1.Finding { return nil }

// surveyor asks only for the simulated checks.
type surveyor struct{ *admin.Server }

func (s surveyor) Survey(ctx context.Context, checks []string) ([]*doctorv1.Finding, map[string]string) {
	return s.Server.Survey(ctx, simulatedOf(checks))
}

// nodeView is a node whose machine has no fault.
type nodeView struct {
	*operator.Operator
	relay   *relay
	started time.Time
}

func (v nodeView) Status() *nodev1.StatusResponse {
	r := v.relay
	return &nodev1.StatusResponse{
		Name: r.Self.Name, Guid: r.Self.GUID.String(), Group: v.Group(), Version: r.Version, StartedUnixMs: v.started.UnixMilli(),
		DirectoryRevision: r.Catalog.Revision(), DirectoryConnected: true, ClosedMailPorts: r.ClosedMailPorts(), Refusal: r.Refusal(r.Self.GUID),
		SecondCopy: v.SecondCopy(), LinkStateDigest: v.Digest(), TableVersion: r.Table.Newest(), Queued: r.Spool.Stats().Messages,
		BackPressure: "normal", Readiness: &nodev1.Readiness{Ready: true}, SmtpAddress: directory.SMTPAddress(r.Self.Spec),
	}
}

func (v nodeView) Peers() (all []admin.Peer) {
	for _, s := range v.relay.Catalog.Config().Servers() {
		if s.Name != v.relay.Self.Name {
			all = append(all, admin.Peer{Name: s.Name, Address: directory.AdminAddress(s.Spec)})
		}
	}
	return all
}

func (nodeView) AcceptLoss([][16]byte) error { return nil }
func (nodeView) Ledger() *nodev1.NodeLedger  { return &nodev1.NodeLedger{} }

// healthyEtcd has the calls that the checks make. Any other call panics.
type healthyEtcd struct {
	admin.Directory
	c *catalog.Catalog
}

func (e healthyEtcd) Get(_ context.Context, kind, name string) (*directoryv1.Object, error) {
	objects, err := e.c.Objects(kind, name)
	return cmp.Or(objects...), err
}

func (healthyEtcd) HasMajority(context.Context) bool { return true }

func (healthyEtcd) Members(context.Context) []*directoryv1.Member {
	return []*directoryv1.Member{{Name: "etcd", Address: net.JoinHostPort("198.51.100.200", "2379"), Role: "leader"}}
}

func (healthyEtcd) Log(context.Context, int) ([]*directoryv1.LogEntry, error) { return nil, nil }

func (healthyEtcd) Unconfirmed(context.Context) (*directoryv1.Unconfirmed, error) { return nil, nil }

func (healthyEtcd) File(context.Context, directory.Key) (*directoryv1.File, error) { return nil, nil }

// catalogView has the calls that the checks make. Any other call panics.
type catalogView struct {
	admin.Catalog
	c *catalog.Catalog
}

func (v catalogView) Objects(kind, name string) ([]*directoryv1.Object, int64, int64, error) {
	objects, err := v.c.Objects(kind, name)
	return objects, v.c.Revision(), 0, err
}

func (v catalogView) Version() (revision, ageMS int64)  { return v.c.Revision(), 0 }
func (v catalogView) Names(kind string) []string        { return v.c.Config().Names(kind) }
func (v catalogView) Configured() []*directoryv1.Object { return v.c.Config().Objects() }
func (v catalogView) UnknownKinds() []directory.Key     { return nil }
