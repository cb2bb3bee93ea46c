//go:build integration

package acme

import (
	"crypto/tls"
	"fmt"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

// presents checks that a connector of a node can use the certificate of a name as its client certificate.
func presents(t *testing.T, c *harness.Cluster, node, name string) {
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{ClientAuth: tls.RequireAnyClientCert,
		Certificates: []tls.Certificate{standin.NewAuthority(t).Issue("mx.example.net")}})
	harness.Must(t, err)
	defer l.Close()
	shown := make(chan error, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		if err = conn.(*tls.Conn).Handshake(); err == nil {
			err = conn.(*tls.Conn).ConnectionState().PeerCertificates[0].VerifyHostname(name)
		}
		shown <- err
	}()
	c.Ctl("apply", "-f", harness.WriteFile(t, filepath.Join(t.TempDir(), "connector.yaml"),
		fmt.Sprintf(`{kind: SMTPConnector, name: out, spec: {routingGroup: oslo, localBridgeheads: [%s],
  addressSpaces: [example.net], smartHosts: ["[127.0.0.1]:%d"], implicitTls: true, clientCertificate: {acmeName: %s}}}`, node, l.Addr().(*net.TCPAddr).Port, name))).OK(t)
	harness.Eventually(t, 30*time.Second, func() error {
		r := c.Ctl("doctor", "--check", "smart-host")
		if len(shown) == 0 {
			return fmt.Errorf("the node has not connected: %s", r.Stdout)
		}
		return nil
	})
	if err := <-shown; err != nil {
		t.Errorf("the client certificate: %v", err)
	}
}
