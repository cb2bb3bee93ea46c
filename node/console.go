package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/console"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/manual"
	"github.com/postroad/postroad/node/authority/consoleusers"
	"github.com/postroad/postroad/node/authority/grants"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/inbound/smtpd"
	consolev1 "github.com/postroad/postroad/proto/postroad/console/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	consolePort           = ":9692"
	defaultConsoleAddress = "127.0.0.1" + consolePort
)

// address is on the network by default if people sign in there, because those people have no shell for a tunnel.
func (c ConsoleConfig) address(self *directoryv1.Server) string {
	if directory.ServesSignIn(self) {
		return cmp.Or(c.Address, consolePort)
	}
	return cmp.Or(c.Address, defaultConsoleAddress)
}

func (c ConsoleConfig) check() error {
	var errs []error
	if _, _, err := net.SplitHostPort(cmp.Or(c.Address, defaultConsoleAddress)); err != nil {
		errs = append(errs, fmt.Errorf("console.address %q: must be host:port, such as %s", c.Address, defaultConsoleAddress))
	}
	if (c.Cert == "") != (c.Key == "") {
		errs = append(errs, errors.New("console.cert and console.key: set both, or neither"))
	}
	for _, name := range c.Names {
		if name == "" || strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune("/:*@", r) }) {
			errs = append(errs, fmt.Errorf("console.names %q: must be a host name without a port, such as console.example.com", name))
		}
	}
	return errors.Join(errs...)
}

// webConsole joins the console and the admin API, which need each other.
type webConsole struct {
	api      *admin.Server // set before either serves
	console  *console.Console
	sessions *grants.Sessions
	listener net.Listener
	origin   string // the scheme, host and port of links
	loopback bool
	// certificate is nil without TLS. showsOwn says that it is the node's, which browsers do not know.
	certificate func() *tls.Certificate
	showsOwn    bool
	// unbound is doctor's finding if the console could not get its port.
	unbound []doctor.Finding
	// fault says why the console does not run. Mail does not depend on the console, so the node runs on.
	fault error
}

// openConsole returns nil if the console is off.
func (n *Node) openConsole(p *parts, v view) *webConsole {
	if !n.cfg.Console.Enabled {
		return nil
	}
	w := &webConsole{sessions: &grants.Sessions{Node: n.cfg.Name, Call: v.directory.Call, Configuration: v.catalog.Config,
		Folder: filepath.Join(n.cfg.Data, "console-sessions"), Idle: console.SessionIdle, Accounts: consoleusers.NewClient()}}
	if err := w.open(n, p, v); err != nil {
		w.fault = fmt.Errorf("the console of %s could not start: %w; correct `console` in its node.yaml and restart the node", n.cfg.Name, err)
		n.log.Error("console_failed", zap.Error(w.fault))
	}
	n.web.Store(w)
	return w
}

func (w *webConsole) open(n *Node, p *parts, v view) error {
	cfg := n.cfg.Console
	fqdn := v.self.Spec.GetFqdn()
	certificate, err := n.consoleCertificate()
	if err != nil {
		return err
	}
	address := cfg.address(v.self.Spec)
	host, _, _ := net.SplitHostPort(address)
	w.console, err = console.New(console.Config{
		Node: n.cfg.Name, Organization: n.cfg.Organization, Version: n.deps.Version, Names: append([]string{fqdn, host}, cfg.Names...),
		Verify: n.identity.Verify, Logger: n.log.Named("console"), Manual: manual.Manual{Files: n.deps.Manual},
		Certificate: n.identity.Certificate, Roots: n.identity.Roots, Place: container.Here, SendTest: v.stages.SendTest,
		Guard: smtpd.NewAuthGuard().Try, Sessions: w.sessions, Memory: n.memory,
		Connect: func(u console.User) (console.Conn, error) { return w.api.ConnectAs(admin.Person(u)) },
	})
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		w.unbound = []doctor.Finding{doctor.ConsoleCannotListen(n.cfg.Name, address, err.Error())}
		return err
	}
	p.port(func() { _ = l.Close() })
	p.add("console's port", func() { _ = l.Close() })
	bound := l.Addr().(*net.TCPAddr)
	w.loopback = bound.IP.IsLoopback()
	switch {
	case len(cfg.Names) > 0:
		host = cfg.Names[0]
	case !w.loopback:
		host = fqdn
	}
	own := net.JoinHostPort(host, fmt.Sprint(bound.Port))
	scheme := "http://"
	w.listener = console.Limit(l)
	if !w.loopback || cfg.Cert != "" {
		scheme = "https://"
		w.listener = tls.NewListener(console.Limit(w.console.Redirecting(l, own)), n.consoleTLS(certificate))
		w.certificate = certificate
		w.showsOwn = cfg.Cert == ""
	}
	w.origin = scheme + own
	return nil
}

// delegated reads what a person has signed for a node, or a member of etcd in a person's name.
func (n *Node) delegated(v view) func([]byte, *x509.Certificate, time.Time) (trust.Name, string, error) {
	check := func(signer trust.Name, _ []*x509.Certificate, node string) error {
		return grants.Check(v.catalog.Config(), signer, node)
	}
	return func(written []byte, node *x509.Certificate, now time.Time) (trust.Name, string, error) {
		p, err := n.identity.PermitOrGrant(written, node, now, check)
		if err == nil && p.Member != "" && !slices.Contains(client.ConsoleActions(), p.Method) {
			return trust.Name{}, "", fmt.Errorf("delegation: a member of etcd may not sign %s", p.Method)
		}
		return p.By, p.Method, err
	}
}

// consoleCertificate returns a function that gives the console's current certificate.
func (n *Node) consoleCertificate() (func() *tls.Certificate, error) {
	if n.cfg.Console.Cert == "" {
		return n.identity.Certificate, nil
	}
	files, err := trust.LoadClient(trust.Files{Cert: n.cfg.Console.Cert, Key: n.cfg.Console.Key})
	if err != nil {
		return nil, err
	}
	return func() *tls.Certificate {
		_, _ = files.Reload() // while a renewal has written only one file, the earlier pair stays in use
		return files.Certificate()
	}, nil
}

// consoleTLS asks for a client certificate but does not check it. The console does that for each
// request, and can explain a refusal in a page.
func (n *Node) consoleTLS(certificate func() *tls.Certificate) *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		roots := x509.NewCertPool() // a browser offers only the certificates of these authorities
		for _, root := range n.identity.Roots() {
			roots.AddCert(root)
		}
		return &tls.Config{
			MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*certificate()}, ClientAuth: tls.RequestClientCert, ClientCAs: roots,
		}, nil
	}}
}

// serve starts the console once the admin API runs.
func (w *webConsole) serve(p *parts, api *admin.Server) {
	if w == nil || w.fault != nil {
		return
	}
	w.api = api
	p.log.Info("console_listening", zap.String("url", w.origin))
	p.serve("console", func(ctx context.Context) error {
		if err := w.console.Serve(ctx, w.listener); err != nil {
			p.log.Error("console_failed", zap.Error(err))
		}
		return nil
	})
}

// forAPI keeps a console that is off from becoming an interface that is not nil.
func (w *webConsole) forAPI() admin.Console {
	if w == nil {
		return nil
	}
	return w
}

func (w *webConsole) Link(p admin.Person) (*consolev1.CreateLinkResponse, error) {
	if w.fault != nil {
		return nil, w.fault
	}
	link, err := w.console.Link(console.User(p))
	if err != nil {
		return nil, err
	}
	link.Url = w.origin + link.Url
	if w.loopback {
		link.LoopbackAddress = w.listener.Addr().String()
	}
	if w.showsOwn {
		link.CertificateSha256 = strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(w.certificate().Certificate[0])), " ", ":")
	}
	return link, nil
}
