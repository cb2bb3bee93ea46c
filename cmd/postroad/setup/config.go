package setup

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/postroad/postroad/store/textfile"
)

// writeNodeConfig writes node.yaml, unless the host has one of its own.
func (h *Host) writeNodeConfig(organization, server string, endpoints []string) error {
	if h.lacksNodeConfig() {
		return h.write("node.yaml", h.nodeConfig(organization, server, endpoints))
	}
	return nil
}

func (h *Host) nodeConfig(organization, server string, endpoints []string) []byte {
	return fmt.Appendf(nil, `# What this node must know before it can read the configuration from etcd. A change needs a restart.
# /usr/share/doc/postroad/reference/node-yaml.md describes all fields.
name: %s
organization: %s
data: %s
adminSocket: %s
tls:
  ca: ca.crt
  cert: node.crt
  key: node.key
etcd:
  # The node learns of further members by itself.
  endpoints: ["%s"]
# The web console listens on port 9692: on all addresses if this host's Server has signIn, and otherwise on 127.0.0.1.
console: {enabled: true}
#metrics: 127.0.0.1:9691
#log: {level: info, format: json}
`, yamlText(server), yamlText(organization), h.data(), h.socket(), strings.Join(endpoints, `", "`))
}

// etcdVariable holds the flags that the unit passes to `postroad etcd`.
const etcdVariable = "POSTROAD_ETCD="

func (h *Host) writeEtcdFlags(flags ...string) error {
	if exists(h.etc("etcd.env")) {
		return nil
	}
	return h.write("etcd.env", etcdEnvironment(flags))
}

func etcdEnvironment(flags []string) []byte {
	return []byte("# The flags of this host's member of etcd; see 'postroad etcd --help'.\n" + etcdVariable + strings.Join(flags, " ") + "\n")
}

// etcdFlags reads etcd.env, so that an edit has the same effect with and without systemd.
func (h *Host) etcdFlags() ([]string, error) { return readEtcdFlags(h.etc("etcd.env")) }

func readEtcdFlags(path string) (flags []string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(textfile.NewReader(f))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Name(), err)
	}
	for line := range strings.Lines(strings.NewReplacer("\\\r\n", "", "\\\n", "").Replace(string(text))) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), etcdVariable); ok {
			flags = strings.Fields(strings.Trim(value, `"'`))
		}
	}
	if flags == nil {
		return nil, fmt.Errorf("%s: must have a line that begins with %s", f.Name(), etcdVariable)
	}
	return flags, nil
}
