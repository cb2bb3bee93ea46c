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
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/inbound/winauth"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/ldap"
)

// This file runs all virtual servers of one node, which is one server of the cluster, and keeps them in step with the
// configuration. A virtual server is an SMTP listener with its own rules, and a binding is one of its listening
// addresses. Unexported methods that do not take the Set's lock expect their caller to hold it.

// Set runs the virtual servers of one node. It is safe for many goroutines.
type Set struct {
	deps    Deps
	metrics *metrics
	// guard counts failed sign-ins across all virtual servers.
	guard       *smtpd.AuthGuard
	connections connectionLimit

	rates     *rates
	passwords *ldap.Passwords
	windows   *winauth.Acceptor

	// accepting counts the goroutines that accept connections.
	accepting sync.WaitGroup
	// background counts the goroutines that read PROXY headers, or that shut down removed virtual servers and API
	// listeners.
	background sync.WaitGroup
	// stopping ends when Shutdown begins, and graceOver when its time is up. stop and endGrace cancel them.
	stopping, graceOver context.Context
	stop, endGrace      context.CancelFunc

	// mu guards the fields from here to closed.
	mu      sync.Mutex
	running map[directory.GUID]*virtual
	// leaving has the removed virtual servers whose last connections may still be open.
	leaving []*virtual
	faults  []*Fault
	sockets map[socketKey]*socket
	// The key of status is the virtual server's name.
	status  map[string]*Status
	started bool
	closed  bool

	// listenStates lets Readiness work without the lock.
	listenStates atomic.Pointer[[]listenState]
	mainFailed   atomic.Bool
}

// Fault is an error that keeps a virtual server, or one of its bindings, from working.
type Fault struct {
	VirtualServer string
	// Binding is empty if the fault concerns the whole virtual server.
	Binding string
	// API is true if the binding is one of api.bindings.
	API bool
	Err error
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
	// Binding is written as in the configuration, such as ":25".
	Binding string
	Addr    net.Addr
}

// NewSet builds the set; nothing listens before Start.
func NewSet(deps Deps) *Set {
	s := &Set{deps: deps.withDefaults(), guard: smtpd.NewAuthGuard(), running: map[directory.GUID]*virtual{}, status: map[string]*Status{}}
	s.rates = newRates()
	s.passwords = ldap.NewPasswords()
	s.windows = winauth.NewAcceptor()
	s.connections.max = int64(s.deps.MaxConnections)
	s.metrics = newMetrics(s, deps.Metrics)
	s.sockets = map[socketKey]*socket{}
	s.stopping, s.stop = context.WithCancel(context.Background())
	s.graceOver, s.endGrace = context.WithCancel(context.Background())
	return s
}

// Start starts every virtual server that the configuration has for this node. The error joins the [Fault]s. Virtual
// servers without a fault run all the same, and [Set.Run] retries the others.
func (s *Set) Start() error {
	s.mu.Lock()
	s.started = true
	s.mu.Unlock()
	s.Update()
	var errs []error
	for _, f := range s.Faults() {
		errs = append(errs, f)
	}
	return errors.Join(errs...)
}

// Update brings the virtual servers into line with the present configuration, and must be called when that has changed.
// Sockets that are still needed stay open, and earlier failures are tried again. A virtual server whose new settings
// fail keeps its old ones and refuses only temporarily. The fault shows in the log, in Faults and in Status. Update
// does nothing before Start, because the node follows its configuration before it can serve clients.
func (s *Set) Update() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.started || s.closed {
		return
	}
	oldFaults := s.faults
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
	plans, apply := s.prepare(wanted, conf)
	s.bind(plans)
	for _, p := range plans {
		if !p.keepsOldSettings {
			apply[p]()
		}
		p.v.outdated.Store(p.keepsOldSettings)
	}
	s.bindAPI(plans)
	// New sockets begin to accept only now, so that their first clients meet the new rules.
	s.publishDispatchTables(all, conf)
	s.logNewFaults(oldFaults)
	s.updateStatus(all)
}

// logNewFaults logs the present faults that are not among the old ones, so that a retry does not repeat them.
func (s *Set) logNewFaults(old []*Fault) {
	for _, f := range s.faults {
		if !slices.ContainsFunc(old, f.same) {
			s.deps.Logger.Error("virtual_server_fault", zap.String("virtual_server", f.VirtualServer),
				zap.String("binding", f.Binding), zap.Error(f.Err))
		}
	}
}

// same reports whether two faults have the same virtual server, binding and text.
func (f *Fault) same(g *Fault) bool {
	return f.VirtualServer == g.VirtualServer && f.Binding == g.Binding && f.Err.Error() == g.Err.Error()
}

// remove shuts down the running virtual servers that are not in wanted. Their connections get removalGrace to finish
// the message that they are sending.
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

// prepare reads the settings of the wanted virtual servers, and creates those that are new. It returns a plan for each,
// and the function that makes its new settings take effect. If the settings cannot work, it records a fault: a new
// virtual server then gets no plan, and a running one keeps its old settings.
func (s *Set) prepare(wanted []directory.VirtualServer, conf *directory.Configuration) (plans []*listenPlan, apply map[*listenPlan]func()) {
	apply = map[*listenPlan]func(){}
	for _, settings := range wanted {
		p := &listenPlan{v: s.running[settings.GUID], settings: settings}
		if p.v == nil {
			p.v = newVirtual(s.deps, s.metrics, s.guard, settings.Name)
			p.v.rates = s.rates
			p.v.passwords = s.passwords
			p.v.windows = s.windows
		}
		var err error
		if apply[p], err = p.v.prepare(settings, conf); err != nil {
			s.faults = append(s.faults, &Fault{VirtualServer: settings.Name, Err: err})
			if s.running[settings.GUID] == nil {
				continue
			}
			p.settings = p.v.applied
			p.keepsOldSettings = true
		}
		plans = append(plans, p)
		s.running[settings.GUID] = p.v
	}
	return plans, apply
}

// These are the intervals of Run.
const (
	// portRetryInterval is how often a binding or a protocol log that could not be opened is tried again.
	portRetryInterval = 10 * time.Second
	// filePollInterval is how often certificate files and protocol logs are looked at.
	filePollInterval = time.Second
)

// Run looks after the virtual servers until ctx ends. It reloads changed certificates, watches the protocol logs, and
// retries after faults, since a port may become free or a certificate file may appear. It also sweeps the password
// cache.
func (s *Set) Run(ctx context.Context) error {
	var elapsed time.Duration
	pace.Every(ctx, filePollInterval, func() {
		s.renewCertificates()
		logUnopened := s.pollLogFaults()
		elapsed += filePollInterval
		if elapsed%passwordSweepInterval == 0 {
			s.deps.passwordCache.forgetExpired()
		}
		// A fault without a binding, such as a missing file, is retried each time, and a busy port less often.
		isDue := func(f *Fault) bool { return f.Binding == "" || elapsed%portRetryInterval == 0 }
		if slices.ContainsFunc(s.Faults(), isDue) || logUnopened && elapsed%portRetryInterval == 0 {
			s.Update()
		}
	})
	return nil
}

// renewCertificates reloads changed certificate files, and records whether a certificate is unreadable or out of date.
// Open connections are not touched.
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

// pollLogFaults updates the status when a protocol log has begun to fail or works again. It reports whether a log could
// not be opened.
func (s *Set) pollLogFaults() (unopened bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := false
	for _, v := range s.running {
		unopened = unopened || v.logFault != nil
		if text := errorText(v.writeFault()); text != v.reportedWriteFault {
			v.reportedWriteFault = text
			changed = true
		}
	}
	if changed {
		s.refreshStatus()
	}
	return unopened
}

// errorText returns the text of an error, or "" for nil.
func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Faults lists the present faults.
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

// Shutdown stops listening, lets the messages in transfer finish and be answered, and returns when nothing of the Set
// runs any more. If ctx ends first, the remaining connections are cut and ctx's error is returned. A Set cannot be
// started again.
func (s *Set) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	list := slices.Collect(maps.Values(s.running))
	for at, sock := range s.sockets {
		// Leave keeps the port open for the next process, so that a restart refuses no connection.
		if l, ok := sock.Listener.(interface{ Leave() }); ok {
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
	stopWatching := context.AfterFunc(ctx, s.endGrace)
	defer stopWatching()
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
