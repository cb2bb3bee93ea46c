package console

import (
	"cmp"
	"encoding/pem"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/container"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// clientSettings say where an application signs in. SMTP and API are nil if no virtual server offers them.
type clientSettings struct {
	SMTP, API *entrance
	// Authority has the organisation's root certificates in PEM, if one of the two ports shows a node's own certificate.
	Authority string
}

// entrance is a port at which an Account can send.
type entrance struct {
	Host     string
	Port     uint16
	Implicit bool
	// Remarks say what else a client needs to get there.
	Remarks []string

	internal bool // the port shows the node's own certificate
	// drawbacks counts what makes the port a worse choice than another. A graver drawback has a higher bit.
	drawbacks int
}

// URL is the address at which the HTTP API takes messages.
func (e *entrance) URL() string {
	return "https://" + net.JoinHostPort(e.Host, fmt.Sprint(e.Port)) + "/v1/messages"
}

func (r *request) clientSettings() (s clientSettings, err error) {
	servers, err := r.objects(directory.KindServer)
	if err != nil {
		return s, err
	}
	listeners, err := r.objects(directory.KindVirtualServer)
	if err != nil {
		return s, err
	}
	better := func(best, e *entrance) *entrance {
		if best == nil || e.drawbacks < best.drawbacks {
			return e
		}
		return best
	}
	for _, o := range directory.Listeners(slices.Concat(servers, listeners)) {
		v := directory.WithPreset(o.GetVirtualServer())
		i := slices.IndexFunc(servers, func(s *directoryv1.Object) bool { return s.GetMetadata().GetName() == v.GetServer() })
		if i < 0 || directory.Exposed(servers[i].GetServer()) || !relaysForAccounts(v) {
			continue
		}
		for _, binding := range directory.Bindings(v) {
			s.SMTP = better(s.SMTP, r.newEntrance(servers[i].GetServer(), v, binding))
		}
		for _, binding := range v.GetApi().GetBindings() {
			s.API = better(s.API, r.newEntrance(servers[i].GetServer(), v, binding))
		}
	}
	if slices.ContainsFunc([]*entrance{s.SMTP, s.API}, func(e *entrance) bool { return e != nil && e.internal }) {
		for _, root := range r.cfg.Roots() {
			s.Authority += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Raw}))
		}
	}
	return s, nil
}

// relaysForAccounts reports whether a virtual server, with its preset written out, takes an Account's key and then relays.
func relaysForAccounts(v *directoryv1.VirtualServer) bool {
	without := slices.ContainsFunc(v.GetProtocol().GetWithout(), func(k string) bool { return strings.EqualFold(k, "AUTH") || strings.EqualFold(k, "STARTTLS") })
	signsIn := !v.GetAuthentication().GetNoBasic() && !without && !v.GetProtocol().GetLmtp()
	return signsIn && !v.GetRelay().GetAuthenticatedMayNot() && v.GetState() <= directoryv1.RunState_RUN_STATE_STARTED
}

func (r *request) newEntrance(server *directoryv1.Server, v *directoryv1.VirtualServer, binding string) *entrance {
	at := directory.ParseBinding(binding)
	tls := v.GetTls()
	e := &entrance{Host: cmp.Or(v.GetFqdn(), server.GetFqdn()), Port: at.Port(), Implicit: tls.GetImplicit(),
		internal: tls.GetCertificateFile() == "" && tls.GetAcme() == nil}
	if e.internal {
		e.Host = r.certifiedName(v.GetServer(), server.GetFqdn())
	}
	for bit, applies := range []bool{v.GetServer() != r.cfg.Node, !v.GetAuthentication().GetRequired(), len(v.GetClients()) > 0, at.Addr().IsLoopback()} {
		if applies {
			e.drawbacks |= 1 << bit
		}
	}
	if at.Addr().IsLoopback() {
		e.remark("Port %d listens only at %s, so only applications on the node's host can reach it.", e.Port, at.Addr())
	} else if at.Addr().IsValid() {
		e.remark("Port %d listens only at %s, so the application must resolve %s to that address.", e.Port, at.Addr(), e.Host)
	}
	if len(v.GetClients()) > 0 {
		e.remark("Port %d serves only the clients %s.", e.Port, someOf(v.GetClients()))
	}
	e.placeIn(r.cfg.Place(), v.GetServer())
	return e
}

// certifiedName returns a name that a node's own certificate has. That is its fqdn, unless the certificate was issued by hand or for a demo.
func (r *request) certifiedName(node, fqdn string) string {
	if own := r.cfg.Certificate().Leaf; node == r.cfg.Node && own.VerifyHostname(fqdn) != nil && len(own.DNSNames) > 0 {
		return own.DNSNames[0]
	}
	return fqdn
}

func (e *entrance) remark(format string, args ...any) {
	e.Remarks = append(e.Remarks, fmt.Sprintf(format, args...))
}

// placeIn adapts the settings to a container, whose ports must be published, and to the chart, whose pods stand behind a Service.
func (e *entrance) placeIn(at container.Place, node string) {
	if at.Kind == container.Image {
		e.remark("The container must publish port %d. If it does not yet, start it again with -p %[1]d:%[1]d, or add the port to ports in the Compose file.", e.Port)
	}
	ordinal := strings.LastIndex(node, "-")
	if at.Kind != container.Pod || ordinal < 0 {
		return
	}
	service := node[:ordinal] // the chart gives the Service the name of the StatefulSet
	if at.Namespace != "" {
		service += "." + at.Namespace + ".svc"
	}
	switch {
	case !slices.Contains([]uint16{25, 587, 8587}, e.Port):
		e.remark("The Service %s lacks port %d, so %s must lead to the pod itself.", service, e.Port, e.Host)
	case e.internal:
		e.Host = service
	default:
		e.remark("The name %s must lead to the Service %s, or the certificate must also have the Service's name.", e.Host, service)
	}
}
