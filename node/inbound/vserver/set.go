package vserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/border/winauth"
	"github.com/postroad/postroad/node/inbound/smtpd"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/ldap"
)

// Set runs the virtual servers of one node. It is safe for many goroutines.
type Set struct {
	deps        Deps
	metrics     *metrics
	guard       *smtpd.AuthGuard
	connections connectionLimit

	rates     *rates
	passwords *ldap.Passwords
	windows   *winauth.Acceptor

	accepting  sync.WaitGroup // sockets
	background sync.WaitGroup // PROXY headers, and the ends of removed virtual servers
	// stopping ends when Shutdown begins, and ending when its time is up.
	stopping, graceOver context.Context
	stop, endGrace      context.CancelFunc

	mu      sync.Mutex
	running map[directory.GUID]*virtual
	leaving []*virtual // stopped, but their last connections may still be open
	faults  []*Fault
	sockets map[socketKey]*socket
	status  map[string]*Status // by name
	closed  bool

	listenStates atomic.Pointer[[]listenState]
}

// Fault is what keeps a virtual server, or one of its bindings, from working.
type Fault struct {
	VirtualServer string
	Binding       string // "" if the fault is not of one binding
	API           bool   // the binding is one of api.bindings
	Err           error
}

// Field names the setting that has the binding.
func (f *Fault) Field() string {
	if f.API {
		return "api.bindings"
	}
	return "bindings"
}

// Error names the virtual server and the binding.
func (f *Fault) Error() string {
	if f.Binding == "" {
		return fmt.Sprintf("virtual server %s: %v", f.VirtualServer, f.Err)
	}
	return fmt.Sprintf("virtual server %s: cannot listen on %s: %v; free the port or change %s", f.VirtualServer, f.Binding, f.Err, f.Field())
}

// Unwrap gives the cause.
func (f *Fault) Unwrap() error { return f.Err }

// Address is one binding in use.
type Address struct {
	VirtualServer string
	Binding       string // as configured, ":25"
	Addr          net.Addr
}

// NewSet builds the set; nothing listens before Start.
func NewSet(deps Deps) *Set {
	s := &Set{deps: deps.withDefaults(), guard: smtpd.NewAuthGuard(), running: map[directory.GUID]*virtual{}, status: map[string]*Status{}}
	s.rates, s.passwords, s.windows = newRates(), ldap.NewPasswords(), winauth.NewAcceptor()
	s.connections.max = int64(s.deps.MaxConnections)
	s.metrics = newMetrics(s, deps.Metrics)
	s.sockets = map[socketKey]*socket{}
	s.stopping, s.stop = context.WithCancel(context.Background())
	s.graceOver, s.endGrace = context.WithCancel(context.Background())
	return s
}

// Start listens for every virtual server that the configuration has for this
// node. The error joins the [Fault]s; virtual servers without a fault run all
// the same, so it is the caller's choice to go on or to Shutdown.
func (s *Set) Start() error {
	s.Update()
	var errs []error
	for _, f := range s.Faults() {
		errs = append(errs, f)
	}
	return errors.Join(errs...)
}

// Update makes the set agree with the configuration of now. Call it when that
// has changed. What did not change is not touched; what failed before is tried
// again; what fails now is logged, listed by Faults and told by Status, and
// leaves what ran before running.
func (s *Set) Update() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	before := s.faults
	s.faults = nil
	conf := s.deps.Directory.Config()
	self, _ := conf.ServerByGUID(s.deps.Self)
	all := conf.VirtualServersOf(self.Name)
	var wanted []directory.VirtualServer
	for _, settings := range all {
		if settings.Spec.GetState() != directoryv1.RunState_RUN_STATE_STOPPED {
			wanted = append(wanted, settings)
		}
	}
	s.remove(wanted)
	plans, prepared := s.prepare(wanted, conf)
	s.bind(plans)
	for _, p := range plans {
		if !p.keepsOldSettings {
			prepared[p]()
		}
	}
	s.bindAPI()
	s.publishDispatchTables(all, conf) // only now, so that the first client of a socket finds the rules that belong there
	for _, f := range s.faults {
		if !slices.ContainsFunc(before, f.same) {
			s.deps.Logger.Error("virtual_server_fault", zap.String("virtual_server", f.VirtualServer),
				zap.String("binding", f.Binding), zap.Error(f.Err))
		}
	}
	s.updateStatus(all)
}

func (f *Fault) same(g *Fault) bool {
	return f.VirtualServer == g.VirtualServer && f.Binding == g.Binding && f.Err.Error() == g.Err.Error()
}

// remove ends virtual servers that are gone or stopped. Their connections end
// after the message they are at.
func (s *Set) remove(wanted []directory.VirtualServer) {
	s.leaving = slices.DeleteFunc(s.leaving, func(v *virtual) bool { return v.engine.Connections() == 0 })
	for guid, v := range s.running {
		if slices.ContainsFunc(wanted, func(settings directory.VirtualServer) bool { return settings.GUID == guid }) {
			continue
		}
		v.listenOn(nil)
		s.closeAPI(v, nil)
		delete(s.running, guid)
		s.leaving = append(s.leaving, v)
		s.background.Go(func() {
			ctx, cancel := context.WithTimeout(s.graceOver, removalGrace)
			defer cancel()
			v.engine.Shutdown(ctx)
			v.close()
		})
	}
}

// removalGrace is how long a removed virtual server may take to finish the
// messages that are being received.
const removalGrace = time.Minute

// prepare reads the settings of all; where they cannot work a new one stays out, and
// an old one keeps its rules.
func (s *Set) prepare(wanted []directory.VirtualServer, conf *directory.Configuration) (plans []*listenPlan, apply map[*listenPlan]func()) {
	apply = map[*listenPlan]func(){}
	for _, settings := range wanted {
		p := &listenPlan{v: s.running[settings.GUID], settings: settings}
		if p.v == nil {
			p.v = newVirtual(s.deps, s.metrics, s.guard, settings.Name)
			p.v.rates, p.v.passwords, p.v.windows = s.rates, s.passwords, s.windows
		}
		var err error
		if apply[p], err = p.v.prepare(settings, conf); err != nil {
			s.faults = append(s.faults, &Fault{VirtualServer: settings.Name, Err: err})
			if s.running[settings.GUID] == nil {
				continue
			}
			p.settings, p.keepsOldSettings = p.v.applied, true
		}
		plans, s.running[settings.GUID] = append(plans, p), p.v
	}
	return plans, apply
}

// Periods of Run.
const (
	// portRetryInterval is how often a port that was taken is tried again.
	portRetryInterval = 10 * time.Second
	// filePollInterval is how often certificate files are looked at, also those that
	// could not be read.
	filePollInterval = time.Second
)

// Run tries faulty virtual servers again until ctx ends (a port gets free, a
// certificate file appears), and reads certificates again that have changed.
func (s *Set) Run(ctx context.Context) error {
	var looks time.Duration
	pace.Every(ctx, filePollInterval, func() {
		s.renewCertificates()
		s.pollLogFaults()
		looks += filePollInterval
		// A missing file is looked for each time, and a port that is taken less often.
		if slices.ContainsFunc(s.Faults(), func(f *Fault) bool { return f.Binding == "" || looks%portRetryInterval == 0 }) {
			s.Update()
		}
	})
	return nil
}

// renewCertificates reads changed certificate files. New connections get the new
// certificate; open ones are not touched.
func (s *Set) renewCertificates() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range s.running {
		if v.certs == nil {
			continue
		}
		changed, err := v.certs.reload()
		if changed {
			v.log.Info("certificate_renewed", zap.Int("certificates", len(v.certs.files)))
		}
		if err == nil {
			err = v.certs.validityError(time.Now())
		}
		if text := errorText(err); text != errorText(v.certFault) {
			v.certFault = err
			if err != nil {
				v.log.Error("certificate_fault", zap.Error(err))
			}
			s.refreshStatus()
		}
	}
}

// pollLogFaults brings protocol logs that fail, or work again, into the states.
func (s *Set) pollLogFaults() {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := false
	for _, v := range s.running {
		if text := errorText(v.writeFault()); text != v.reportedWriteFault {
			v.reportedWriteFault, changed = text, true
		}
	}
	if changed {
		s.refreshStatus()
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Faults lists what does not work now.
func (s *Set) Faults() []*Fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.faults)
}

// Addresses lists the bindings in use, by virtual server.
func (s *Set) Addresses() []Address {
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []Address
	for _, v := range s.running {
		for b, l := range v.listeners {
			list = append(list, Address{v.name, b, l.addressOf(b)})
		}
	}
	slices.SortFunc(list, func(a, b Address) int {
		return cmp.Or(cmp.Compare(a.VirtualServer, b.VirtualServer), cmp.Compare(a.Binding, b.Binding))
	})
	return list
}

// Shutdown stops listening, lets messages in transfer finish and be answered,
// and returns when nothing of the set runs any more. When ctx ends first, the
// rest is cut and ctx's error returned. A set cannot be started again.
func (s *Set) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	list := slices.Collect(maps.Values(s.running))
	for at, sock := range s.sockets {
		if l, kept := sock.Listener.(interface{ Leave() }); kept {
			l.Leave()
		}
		s.closeSocket(at)
	}
	for _, v := range list {
		s.closeAPI(v, nil)
	}
	s.mu.Unlock()
	s.stop()
	s.accepting.Wait()
	defer s.endGrace()
	defer context.AfterFunc(ctx, s.endGrace)()
	errs := make([]error, len(list))
	var wg sync.WaitGroup
	for i, v := range list {
		wg.Go(func() {
			errs[i] = v.engine.Shutdown(ctx)
			v.close()
		})
	}
	wg.Wait()
	s.background.Wait()
	return errors.Join(errs...)
}
