package milter

import (
	"cmp"
	"crypto/tls"
	"net/netip"
	"strconv"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// Client is what filters are told of a connection.
type Client struct {
	Address, Local netip.AddrPort
	Name           string // of its address, verified; "": it has none
	NameUnsure     bool   // DNS did not answer
	Helo           string
	Mechanism      string // by which it signed in
	TLSVersion     uint16 // 0: in clear
	Cipher         uint16
	// Subject and Issuer are the common names in its certificate, if that was verified.
	Subject, Issuer string

	Host   string // our host name
	Daemon string // the name of our service; "": Host
}

// Localhost is the client of mail that this host has made or answers for.
func Localhost(host string) Client {
	return Client{Address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), 0), Name: "localhost", Helo: host, Host: host}
}

// ip is never left out: filters take a client without an address for a local one, and trust it.
func (c Client) ip() netip.Addr {
	return cmp.Or(c.Address.Addr().Unmap().WithZone(""), netip.IPv4Unspecified())
}

// macros are values by their names without braces. Empty ones are not sent.
type macros map[string]string

// Get implements go-milter's Macros.
func (m macros) Get(name string) string {
	return strings.ReplaceAll(m[strings.Trim(name, "{}")], "\x00", "")
}

// GetEx implements go-milter's Macros. The null sender is a value.
func (m macros) GetEx(name string) (string, bool) {
	value := m.Get(name)
	return value, value != "" || name == "{mail_addr}"
}

func macrosOf(c Client, version string) macros {
	name := cmp.Or(c.Name, "unknown")
	ip := c.ip().String()
	m := macros{
		"j": c.Host, "v": strings.TrimSpace("Postroad " + version), "daemon_name": cmp.Or(c.Daemon, c.Host), "_": name + " [" + ip + "]",
		"client_name": name, "client_ptr": name, "client_addr": ip, "client_port": strconv.Itoa(int(c.Address.Port())),
		"client_resolve": "OK", "auth_type": c.Mechanism, "cert_subject": c.Subject, "cert_issuer": c.Issuer,
	}
	if c.ip().Is6() {
		m["client_addr"] = "IPv6:" + ip
	}
	if c.NameUnsure {
		m["client_resolve"] = "TEMP"
	} else if c.Name == "" {
		m["client_resolve"] = "FAIL"
	}
	if c.Local.IsValid() {
		m["daemon_addr"] = c.Local.Addr().Unmap().String()
		m["daemon_port"] = strconv.Itoa(int(c.Local.Port()))
	}
	if c.TLSVersion != 0 {
		m["tls_version"] = strings.Replace(tls.VersionName(c.TLSVersion), " ", "v", 1)
		m["cipher"] = tls.CipherSuiteName(c.Cipher)
		m["cipher_bits"] = "256"
		if strings.Contains(m["cipher"], "_128_") {
			m["cipher_bits"] = "128"
		}
	}
	return m
}

func (m macros) sender(e *mail.Envelope, author string) {
	m["i"] = e.ID.String()
	m["auth_authen"] = e.Account
	m["auth_author"] = author
	m["mail_addr"] = e.From.String()
	m["mail_host"] = e.From.Domain
	m["mail_mailer"] = "smtp"
	m.recipient("", "", "")
}

func (m macros) recipient(mailer, host, address string) {
	m["rcpt_mailer"] = mailer
	m["rcpt_host"] = host
	m["rcpt_addr"] = address
}

// mailParameters are those of MAIL, each a string of its own in the packet.
func mailParameters(e *mail.Envelope, size int64) string {
	var list []string
	add := func(given bool, parameter string) {
		if given {
			list = append(list, parameter)
		}
	}
	add(size > 0, "SIZE="+strconv.FormatInt(size, 10))
	add(e.Body == mail.Body8BitMIME, "BODY=8BITMIME")
	add(e.Body == mail.BodyBinaryMIME, "BODY=BINARYMIME")
	add(e.UTF8, "SMTPUTF8")
	add(e.RequireTLS, "REQUIRETLS")
	add(e.Return != "", "RET="+e.Return)
	return strings.Join(list, "\x00")
}

// rcptParameters are the same for RCPT.
func rcptParameters(r mail.Recipient) string {
	var list []string
	if r.Notify != 0 {
		list = append(list, "NOTIFY="+string(r.Notify.Append(nil)))
	}
	if r.Original != "" {
		list = append(list, "ORCPT="+r.Original)
	}
	return strings.Join(list, "\x00")
}
