package contexts

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/secret"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/authority/trust"
)

// Context is one user's access to one organisation.
type Context struct {
	Name string `json:"name"`
	// Endpoints are tried in turn. Each is "host:port" or "unix:PATH".
	Endpoints []string `json:"endpoints"`
	// CA, Cert and Key are PEM texts.
	CA   string `json:"ca"`
	Cert string `json:"cert"`
	Key  string `json:"key"`
	// CADir is the folder with ca.key. Only a context on the host that has this key names it.
	CADir string `json:"caDir,omitempty"`
}

// NameFor returns the usual name of a holder's context.
func NameFor(holder trust.Name) string { return holder.Name + "@" + holder.Organization }

// Issue makes a key and a certificate for a user, and returns them as a context without endpoints.
// caPEM has the roots that the user will trust.
func Issue(ca *trust.Authority, caPEM []byte, holder trust.Name, now time.Time) (Context, error) {
	return IssueFor(ca, caPEM, holder, now, trust.HolderLife)
}

// IssueFor is [Issue] with a certificate that is valid for the time life.
func IssueFor(ca *trust.Authority, caPEM []byte, holder trust.Name, now time.Time, life time.Duration) (Context, error) {
	key, err := trust.NewKey()
	if err != nil {
		return Context{}, err
	}
	cert, err := ca.Sign(holder, key.Public(), nil, now, life)
	if err != nil {
		return Context{}, err
	}
	keyPEM, err := trust.EncodeKey(key)
	return Context{Name: NameFor(holder), CA: string(caPEM), Cert: string(trust.EncodeCertificates(cert)), Key: string(keyPEM)}, err
}

// Holder returns the certificate and the name in it, without checking either. So it also works
// for a certificate that has expired.
func (c Context) Holder() (trust.Name, *x509.Certificate, error) {
	chain := trust.ParseCertificates([]byte(c.Cert))
	if len(chain) == 0 {
		return trust.Name{}, nil, fmt.Errorf("context %s: cert holds no certificate in PEM form; import the context again", c.Name)
	}
	name, err := trust.NameOf(chain[0])
	if err != nil {
		return trust.Name{}, nil, fmt.Errorf("context %s: %w", c.Name, err)
	}
	return name, chain[0], nil
}

// Identity checks the certificate against the CA and the key, and returns it ready for use.
func (c Context) Identity() (*trust.Identity, error) {
	_, cert, err := c.Holder()
	if err != nil {
		return nil, err
	}
	if time.Now().After(cert.NotAfter) {
		return nil, fmt.Errorf("the certificate of context %s expired on %s; %s", c.Name, cert.NotAfter.UTC().Format(time.DateOnly), c.RenewalAdvice())
	}
	return trust.Parse("of context "+c.Name, []byte(c.CA), []byte(c.Cert), []byte(c.Key))
}

// RenewalAdvice says how the context gets a new certificate.
func (c Context) RenewalAdvice() string {
	if c.CADir != "" {
		return "renew it with 'postroadctl user renew'"
	}
	holder, _, _ := c.Holder()
	return fmt.Sprintf("ask an administrator to run 'postroadctl user renew %s', and import the result with 'postroadctl context import'", holder.Name)
}

// Renews reports whether c can replace old without a loss: it is for the same holder, trusts one of
// the same roots, and was not issued earlier.
func (c Context) Renews(old Context) bool {
	holder, cert, err := c.Holder()
	oldHolder, oldCert, oldErr := old.Holder()
	if err != nil || oldErr != nil || holder != oldHolder || cert.NotBefore.Before(oldCert.NotBefore) {
		return false
	}
	roots := trust.ParseCertificates([]byte(c.CA))
	return slices.ContainsFunc(trust.ParseCertificates([]byte(old.CA)), func(root *x509.Certificate) bool { return slices.ContainsFunc(roots, root.Equal) })
}

// Check says why the context cannot be used.
func (c Context) Check() error {
	if c.Name == "" || strings.ContainsAny(c.Name, " \t\r\n") || syntax.Stray(c.Name) != "" {
		return fmt.Errorf("context %q: a name must not be empty, and must have no blanks or invisible characters; choose another", c.Name)
	}
	if err := CheckEndpoints(c.Endpoints); err != nil {
		return fmt.Errorf("context %s: %w", c.Name, err)
	}
	_, err := c.Identity()
	return err
}

// CheckEndpoints says why a list cannot be the endpoints of a context.
func CheckEndpoints(endpoints []string) error {
	if len(endpoints) == 0 {
		return errors.New("there is no endpoint; name the admin address of a node, such as mail.example.com:6910")
	}
	for _, endpoint := range endpoints {
		if strings.HasPrefix(strings.TrimPrefix(endpoint, "unix:"), "/") {
			continue
		}
		host, port, err := net.SplitHostPort(endpoint)
		n, _ := strconv.ParseUint(port, 10, 32)
		validPort := n > 0 && n <= 65535
		validHost := host != "" && !strings.ContainsAny(host, "/ ")
		if err != nil || !validPort || !validHost {
			return fmt.Errorf("endpoint %s must be HOST:PORT or the absolute path of a socket, such as mail.example.com:6910", secret.Quote(endpoint))
		}
	}
	return nil
}
