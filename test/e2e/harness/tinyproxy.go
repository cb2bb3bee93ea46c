package harness

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/wan"
)

// StartProxy runs Debian's tinyproxy on a host, which may be nil, and returns the value for HTTPS_PROXY. The proxy wants a password.
// hosts is the text of an /etc/hosts that no other process sees.
func StartProxy(t testing.TB, host *wan.Host, hosts string) (url string) {
	t.Helper()
	address, port := "127.0.0.1", Ports(t, 1)
	if host != nil {
		address = host.Addr.String()
	}
	conf := TempFile(t, fmt.Sprintf("Port %d\nListen %s\nConnectPort 443\nBasicAuth relay sesame\nTimeout 600\nLogLevel Info\n", port, address))
	cmd := exec.Command("unshare", "--mount", "sh", "-c", `mount --bind "$1" /etc/hosts && exec "$2" -d -c "$3"`,
		"sh", TempFile(t, hosts), Program(t, "tinyproxy"), conf)
	p := StartOn(t, host, filepath.Join(t.TempDir(), "tinyproxy.log"), cmd)
	p.Await(30*time.Second, func() error { return Contains(p.Output(), "Accepting connections") })
	return fmt.Sprintf("http://relay:sesame@%s:%d", address, port)
}
