package smtpd_test

import (
	"crypto/tls"
	"io"
	"net"
	"net/textproto"
	"slices"
	"testing"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trust/trusttest"
	"github.com/postroad/postroad/node/inbound/smtpd"
)

// echoTunnel sends back what it reads.
type echoTunnel struct{ config *tls.Config }

func (e echoTunnel) TLSFor(hello *tls.ClientHelloInfo) *tls.Config {
	if !slices.Contains(hello.SupportedProtos, "echo") {
		return nil
	}
	config := e.config.Clone()
	config.NextProtos = []string{"echo"}
	return config
}

func (echoTunnel) Take(conn, _ net.Conn, state tls.ConnectionState) bool {
	if state.NegotiatedProtocol != "echo" {
		return false
	}
	go func() { _, _ = io.Copy(conn, conn) }()
	return true
}

func TestATunnelOutlivesItsSMTPSession(t *testing.T) {
	id := trusttest.New(t, "org").Identity(trust.RoleServer, "a")
	config := id.MailTLS()
	config.SessionTicketsDisabled = true // A pipe has no buffer for them.
	server := smtpd.New(smtpd.Config{Hostname: "mail1.example.com", TLS: config, Tunnel: echoTunnel{config}}, &backend{log: &eventLog{}}, nil)
	for protocol, want := range map[string]string{"echo": "NOOP", "other": "250 2.0.0 OK"} {
		client, theirs := net.Pipe()
		t.Cleanup(func() { client.Close() })
		served := make(chan struct{})
		go func() { server.ServeConn(theirs); close(served) }()
		text := textproto.NewConn(client)
		for _, command := range []string{"", "EHLO client.example.com", "STARTTLS"} {
			if command != "" {
				_ = text.PrintfLine("%s", command)
			}
			if _, _, err := text.ReadResponse(2); err != nil {
				t.Fatal(err)
			}
		}
		secure := tls.Client(client, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocol}})
		if err := secure.Handshake(); err != nil {
			t.Fatal(err)
		}
		if protocol == "echo" {
			<-served
		}
		text = textproto.NewConn(secure)
		_ = text.PrintfLine("NOOP")
		if got, err := text.ReadLine(); got != want {
			t.Errorf("%s: got %q, %v", protocol, got, err)
		}
	}
}
