//go:build integration

package migration

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/emersion/go-msgauth/dkim"

	"github.com/postroad/postroad/node/border/milter/miltertest"
	"github.com/postroad/postroad/test/e2e/harness"
)

// The cases name amavis on one port. Postfix's copy of them names another, so that amavis knows where to return the mail.
const amavisPort, amavisPortOfPostfix = "]:10024", "]:10026"

const amavisSettings = `$inet_socket_port = [10024, 10026];
$inet_socket_bind = '127.0.0.1';
$max_servers = 6;
$virus_admin = undef;
$interface_policy{'10026'} = 'POSTFIX';
$policy_bank{'POSTFIX'} = {forward_method => 'smtp:%[1]s', notify_method => 'smtp:%[1]s'};
@mynetworks = ('10.0.0.0/8');
$policy_bank{'MYNETS'} = {originating => 1, bypass_banned_checks_maps => [1]};
1;
`

// startFilters runs amavis with Debian's settings, and an OpenDKIM that signs for corp.example.test.
func (p *pair) startFilters() {
	put(p.T, "/etc/mailname", "corp.example.test\n")
	put(p.T, "/etc/amavis/conf.d/05-node_id", "$myhostname = '"+hostName+"';\n")
	put(p.T, "/etc/amavis/conf.d/50-user", fmt.Sprintf(amavisSettings, p.old[10025]))
	harness.Command(p, "", "install", "-d", "-o", "amavis", "/run/amavis").OK(p)
	key, err := x509.MarshalPKCS8PrivateKey(signingKey())
	harness.Must(p, err)
	put(p.T, "/etc/dkim.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	put(p.T, "/etc/opendkim.conf", "Mode s\nSocket inet:8891@127.0.0.1\nDomain corp.example.test\nSelector s\nKeyFile /etc/dkim.pem\nRequireSafeKeys no\n"+
		"SignatureAlgorithm ed25519-sha256\nCanonicalization relaxed/relaxed\nMTA ORIGINATING\n")
	for port, command := range map[string][]string{"10026": {"/usr/sbin/amavisd", "foreground"}, "8891": {"/usr/sbin/opendkim", "-f"}} {
		cmd := exec.Command(harness.Program(p, command[0]), command[1:]...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID} // all processes end with the first
		harness.Start(p, cmd).Await(time.Minute, func() error {
			conn, err := net.Dial("tcp", "127.0.0.1:"+port)
			if err == nil {
				conn.Close()
			}
			return err
		})
	}
}

// startMacroMilter runs a milter that asks for no macros, and writes some of those that it gets into the field X-Relayed.
func startMacroMilter(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:8892")
	harness.Must(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go echoMacros(c)
		}
	}()
}

func echoMacros(c net.Conn) {
	defer c.Close()
	say := func(packet string) { fmt.Fprint(c, miltertest.Number(uint32(len(packet))), packet) }
	got := map[string]string{}
	for size := uint32(0); binary.Read(c, binary.BigEndian, &size) == nil; {
		packet := make([]byte, size)
		if _, err := io.ReadFull(c, packet); err != nil {
			return
		}
		switch packet[0] {
		case 'O':
			say(miltertest.Options(6, 0))
		case 'D':
			for f := strings.Split(string(packet[2:]), "\x00"); len(f) > 1; f = f[2:] {
				got[strings.Trim(f[0], "{}")] = f[1]
			}
		case 'E':
			say("hX-Relayed\x00" + strings.Join([]string{got["client_addr"], got["client_name"], got["mail_addr"], got["if_name"], got["if_addr"]}, ",") + "\x00")
			say("c")
		case 'A', 'Q':
		default:
			say("c")
		}
	}
}

func signingKey() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)) }

// signatures gives the verdict on each DKIM signature of a message.
func signatures(message []byte) (verdicts []string) {
	all, err := dkim.VerifyWithOptions(bytes.NewReader(message), &dkim.VerifyOptions{LookupTXT: func(string) ([]string, error) {
		return []string{"v=DKIM1; k=ed25519; p=" + base64.StdEncoding.EncodeToString(signingKey().Public().(ed25519.PublicKey))}, nil
	}})
	if err != nil {
		return []string{err.Error()}
	}
	for _, v := range all {
		verdicts = append(verdicts, "valid")
		if v.Err != nil {
			verdicts[len(verdicts)-1] = v.Err.Error()
		}
	}
	return verdicts
}
