package node

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	yamlv2 "go.yaml.in/yaml/v2"
	"sigs.k8s.io/yaml"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/internal/secret"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/textfile"
)

// Config is what a node must know before it can read the directory: the file of
// `postroad node --config`. Everything else is in the directory. The comments of the
// fields are also the page docs/reference/node-yaml.md.
type Config struct {
	// The name of this node's Server object.
	// Required. Example: paris-1.
	Name string `json:"name"`
	// The name of the organisation, as it is written in the certificates.
	// Required. Example: example.
	Organization string `json:"organization"`
	// The data folder. It holds the queued mail, the node's copy of the configuration (the
	// catalog), message tracking and the default maildirs. Each node needs its own folder.
	// Required. Example: /var/lib/postroad.
	Data string `json:"data"`
	// The certificate with which the node authenticates to other nodes, to etcd and to
	// `postroadctl`.
	TLS trust.Files `json:"tls"`
	// How the node reaches etcd, which stores the configuration directory.
	Etcd EtcdConfig `json:"etcd"`
	// The "host:port" on which the node listens for link state, by which nodes tell each other
	// which servers and connectors work.
	// Default: the port of the Server's gossipAddress, on all addresses. Example: 10.0.0.1:691.
	Gossip string `json:"gossip,omitempty"`
	// The "host:port" on which the node serves the admin API to other nodes and to `postroadctl`.
	// Default: the port of the Server's adminAddress, on all addresses. Example: 10.0.0.1:6910.
	Admin string `json:"admin,omitempty"`
	// The Unix socket through which `postroadctl` on the same host reaches the node.
	// `postroadctl` looks for /run/postroad/admin.sock, which the Debian package sets here.
	// For any other path, give `postroadctl` the flag `--endpoint unix:PATH`.
	// Default: admin.sock in the data folder. Example: /run/postroad/admin.sock.
	AdminSocket string `json:"adminSocket,omitempty"`
	// The "host:port" of the HTTP server for /metrics, /healthz and /readyz. The value `off`
	// turns that server off.
	// Default: 127.0.0.1:9691. Example: 10.0.0.1:9691.
	Metrics string `json:"metrics,omitempty"`
	// Also serves Go's profiler at /debug/pprof on the metrics address. The profiler reveals
	// the contents of memory, so keep `metrics` on a loopback address.
	// Default: false. Example: true.
	Pprof bool `json:"pprof,omitempty"`
	// The web console, which shows the organisation in a browser.
	Console ConsoleConfig `json:"console,omitzero"`
	// The settings of the log, which the node writes to standard error.
	Log LogConfig `json:"log,omitempty"`
	// A reserve of free disk space. The node refuses new mail (452) when the free
	// space falls below this size or below the Server's backPressure.diskSizeHigh, whichever
	// is larger.
	// Default: 128MiB. Example: 1GiB.
	MinFree Octets `json:"minFree,omitempty"`
	// How long the disk may hang before the node treats it as dead and exits with code 74.
	// Raise this time if your storage takes longer to fail over.
	// Default: 5m. Range: 10s or more. Example: 10m.
	DiskTimeout string `json:"diskTimeout,omitempty"`
}

// EtcdConfig is how to reach the directory.
type EtcdConfig struct {
	// The URLs of the members of etcd. One member of `postroad etcd` is enough, because the node
	// learns of the others.
	// Required. Example: ["https://etcd-1:2379", "https://etcd-2:2379"].
	Endpoints []string `json:"endpoints"`
	// A separate certificate for the connection to etcd. If this block is omitted, the node uses
	// the files under `tls`.
	TLS *trust.Files `json:"tls,omitempty"`
}

// ConsoleConfig says whether and where a node serves the web console.
type ConsoleConfig struct {
	// Switches the console on. `postroadctl console` then prints a link that signs you in.
	// Default: false. Example: true.
	Enabled bool `json:"enabled,omitempty"`
	// The "host:port" on which the console listens. It speaks HTTPS, except on a loopback address
	// without `cert`.
	// Default: 127.0.0.1:9692, or that port on all addresses if the Server has signIn. Example: 10.0.0.1:9692.
	Address string `json:"address,omitempty"`
	// Further host names under which browsers reach the console. Links use the first. The console
	// refuses other names, except for the Server's fqdn and localhost.
	// Default: none. Example: ["console.example.com"].
	Names []string `json:"names,omitempty"`
	// The PEM file with a certificate that your browsers trust. A renewed file needs no restart.
	// Default: the node's own certificate. Example: console.crt.
	Cert string `json:"cert,omitempty"`
	// The PEM file with the private key of that certificate.
	// Default: the node's own key. Example: console.key.
	Key string `json:"key,omitempty"`
}

// LogConfig is what a node writes to standard error.
type LogConfig struct {
	// The lowest severity that is logged. `postroadctl log level` changes it for a while, without a
	// restart.
	// Default: info. Range: debug, info, warn, error. Example: debug.
	Level string `json:"level,omitempty"`
	// The format of log lines: json is for programs, and console is easier for people to read.
	// Default: json. Range: json, console. Example: console.
	Format string `json:"format,omitempty"`
}

// Octets are written as a size: 1073741824 or 1GiB.
type Octets uint64

// UnmarshalJSON reads a number, or a text with a unit.
func (o *Octets) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	n, err := syntax.ParseSize(strings.Trim(string(text), `"`))
	if err != nil {
		return fmt.Errorf("minFree: %w", err)
	}
	*o = Octets(n)
	return nil
}

// metricsOff in place of an address: listen nowhere.
const metricsOff = "off"

// LoadConfig reads and checks a configuration file. Relative paths are relative
// to the file's folder.
func LoadConfig(path string) (Config, error) {
	f, err := os.Open(path)
	if err != nil {
		return Config{}, fmt.Errorf("node configuration: %w; name the file with --config", err)
	}
	defer f.Close()
	b, err := io.ReadAll(textfile.NewReader(f))
	if err != nil {
		return Config{}, fmt.Errorf("node configuration %s: %w", path, err)
	}
	var c Config
	b = directive().ReplaceAll(b, nil)
	if err := document.CheckYAML(b); err != nil {
		return Config{}, fmt.Errorf("node configuration %s: %w", path, err)
	}
	if err := yaml.UnmarshalStrict(b, &c); err != nil {
		return Config{}, fmt.Errorf("node configuration %s: %w%s", path, inWords(err, b), syntax.Foreign(b))
	}
	if secondDocument(b) {
		return Config{}, fmt.Errorf("node configuration %s: has a second document behind --- or ...; write one", path)
	}
	dir := filepath.Dir(path)
	paths := []*string{&c.Data, &c.TLS.CA, &c.TLS.Cert, &c.TLS.Key, &c.AdminSocket, &c.Console.Cert, &c.Console.Key}
	if f := c.Etcd.TLS; f != nil {
		paths = append(paths, &f.CA, &f.Cert, &f.Key)
	}
	if err := c.strays(); err != nil {
		return Config{}, fmt.Errorf("node configuration %s: %w", path, err)
	}
	for _, p := range paths {
		if *p, err = locate(dir, *p); err != nil {
			return Config{}, fmt.Errorf("node configuration %s: %w", path, err)
		}
	}
	if err := c.check(); err != nil {
		return Config{}, fmt.Errorf("node configuration %s: %w", path, err)
	}
	for i, endpoint := range c.Etcd.Endpoints {
		if u, err := url.Parse(endpoint); err == nil && u.User != nil { // the client of etcd ignores it, and errors name the endpoint
			u.User = nil
			c.Etcd.Endpoints[i] = u.String()
		}
	}
	return c, nil
}

// strays refuses what would make another name of a value than the one that people see.
func (c *Config) strays() error {
	var errs []error
	for _, v := range append([]string{c.Name, c.Organization, c.Gossip, c.Admin, c.Metrics, c.Console.Address, c.Log.Level, c.Log.Format, c.DiskTimeout},
		c.Etcd.Endpoints...) {
		if stray := syntax.Stray(v); stray != "" {
			errs = append(errs, fmt.Errorf("%s has %s; type it again", secret.Quote(v), stray))
		}
	}
	return errors.Join(errs...)
}

// secondDocument: the library reads the first one only.
func secondDocument(text []byte) bool {
	dec := yamlv2.NewDecoder(bytes.NewReader(text))
	for first := true; ; first = false {
		var v any
		if err := dec.Decode(&v); err != nil || v != nil && !first {
			return err != io.EOF
		}
	}
}

// directive: the library refuses %YAML 1.2, of which we need no more than of 1.1.
var directive = lazyregexp.New(`(?m)^%YAML .*`)

// locate reads a path of the file in dir, "~" as a shell would. What exists as it is written is
// meant so, however odd: an earlier version has put mail there.
func locate(dir, path string) (string, error) {
	literal := path
	if path != "" && !filepath.IsAbs(path) {
		literal = filepath.Join(dir, path)
	}
	if _, err := os.Lstat(literal); err == nil {
		return literal, nil
	}
	if stray := syntax.StrayAround(path); stray != "" {
		return "", fmt.Errorf("%q has %s; type it again", path, stray)
	}
	rest, ok := strings.CutPrefix(path, "~")
	if !ok {
		return literal, nil
	}
	if _, err := os.Lstat(filepath.Dir(literal)); err == nil && strings.Contains(rest, "/") { // the socket's folder
		return literal, nil
	}
	home, err := os.UserHomeDir()
	if err != nil || rest != "" && rest[0] != '/' {
		return "", fmt.Errorf("%s: the home folder is not known here; write the whole path", path)
	}
	return home + rest, nil
}

// inWords leaves out how YAML is read (by way of JSON), and says what would be right.
func inWords(err error, file []byte) error {
	if wrong := (*json.UnmarshalTypeError)(nil); errors.As(err, &wrong) {
		return fmt.Errorf("%s: is a %s, must be a %s", wrong.Field, wrong.Value, kindName(wrong.Type))
	}
	text := secret.FromYAML(err, file).Error()
	if strings.HasPrefix(text, "unknown field") {
		text += "; the fields are " + strings.Join(fieldNames(reflect.TypeFor[Config](), ""), ", ")
	}
	return errors.New(text)
}

func kindName(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Struct:
		return "group of " + strings.Join(fieldNames(t, ""), ", ")
	case reflect.Slice:
		return "list"
	case reflect.Bool:
		return "true or false"
	}
	return t.String()
}

// fieldNames are the fields of the file, as it writes them.
func fieldNames(t reflect.Type, prefix string) (all []string) {
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		of := f.Type
		if of.Kind() == reflect.Pointer {
			of = of.Elem()
		}
		if of.Kind() == reflect.Struct {
			all = append(all, fieldNames(of, prefix+name+".")...)
			continue
		}
		all = append(all, prefix+name)
	}
	return all
}

func (c *Config) check() error {
	var errs []error
	for _, f := range []struct{ name, value, cure string }{
		{"name", c.Name, "the name of this host's Server object"},
		{"organization", c.Organization, "the organization in the certificates"},
		{"data", c.Data, "the folder for spool and catalog"},
		{"tls.ca", c.TLS.CA, "the cluster CA's certificate"},
		{"tls.cert", c.TLS.Cert, "made by `postroad ca issue`"},
		{"tls.key", c.TLS.Key, "made by `postroad ca issue`"},
	} {
		if f.value == "" {
			errs = append(errs, fmt.Errorf("%s: must be set (%s)", f.name, f.cure))
		}
	}
	c.AdminSocket = cmp.Or(c.AdminSocket, filepath.Join(c.Data, "admin.sock"))
	if c.Metrics == "false" {
		c.Metrics = metricsOff // YAML reads a bare off as a boolean
	}
	c.Metrics = cmp.Or(c.Metrics, "127.0.0.1:9691")
	_, err := c.diskTimeout()
	errs = append(errs, c.checkAddresses(), c.Console.check(), c.Log.check(), err)
	return errors.Join(errs...)
}

// leastDiskTimeout: a healthy disk may take seconds for one operation.
const leastDiskTimeout = 10 * time.Second

// diskTimeout is 0 where nothing was said.
func (c *Config) diskTimeout() (time.Duration, error) {
	if c.DiskTimeout == "" {
		return 0, nil
	}
	d, err := syntax.ParseTime(c.DiskTimeout)
	if err != nil || d < leastDiskTimeout {
		return 0, fmt.Errorf("diskTimeout %q: must be a time of at least %v, such as 90s or 10m", c.DiskTimeout, leastDiskTimeout)
	}
	return d, nil
}

// checkAddresses finds what could only fail later, at the first use.
func (c *Config) checkAddresses() error {
	var errs []error
	for _, a := range []struct{ name, value string }{{"gossip", c.Gossip}, {"admin", c.Admin}, {"metrics", c.Metrics}} {
		if a.value == "" || a.name == "metrics" && a.value == metricsOff {
			continue
		}
		if _, _, err := net.SplitHostPort(a.value); err != nil {
			errs = append(errs, fmt.Errorf("%s %s: must be host:port", a.name, secret.Quote(a.value)))
		}
	}
	for _, e := range c.Etcd.Endpoints {
		if !isHTTPURL(e) {
			errs = append(errs, fmt.Errorf("etcd.endpoints %s: must be https://host:port", secret.Quote(e)))
		}
	}
	return errors.Join(errs...)
}

// isHTTPURL reports whether a text is an HTTP or HTTPS URL with a host.
func isHTTPURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http"
}
