package ldap

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	ber "github.com/go-asn1-ber/asn1-ber"
	goldap "github.com/go-ldap/ldap/v3"
)

// server has the ways of Microsoft's Active Directory that Samba lacks: 1,000 objects to an
// answer and 1,500 values to an attribute. Its pages go by name and are no snapshot.
type server struct {
	url string

	mu      sync.Mutex
	objects []*object
	usn     int
	name    string
	stamp   string // the attribute with the usn; empty: none
	tls     *tls.Config
	refusal string // of binds
	binds   int
	fetched int // entries given with their mail
	// capability is what the root DSE says that the server is.
	capability string
	// before is asked at each search, with the lock held: a result code, cut or hang.
	before func(search) int
	// rangeName replaces the name of ranges after the first.
	rangeName string
}

const (
	cut  = -1
	hang = -2
)

type object struct {
	id, usn  int
	dn, mail string
	members  []*object // by link: a rename does not touch the group
	deleted  bool
}

type search struct {
	base       string
	subtree    bool
	attributes []string
	paging     *goldap.ControlPaging
}

func (q search) laterPage() bool { return q.paging != nil && len(q.paging.Cookie) > 0 }

func newServer(t testing.TB, people int) *server {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &server{url: "ldap://" + l.Addr().String(), stamp: "uSNChanged"}
	for range people {
		s.add("ou=in")
	}
	var wg sync.WaitGroup
	t.Cleanup(func() { l.Close(); wg.Wait() }) // and so for every client to hang up
	wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { s.serve(c) })
		}
	})
	return s
}

func (s *server) with(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *server) add(parent string, members ...*object) *object {
	s.usn++
	o := &object{id: s.usn, usn: s.usn, dn: fmt.Sprintf("cn=p%05d,%s", s.usn, parent), mail: fmt.Sprintf("p%d@example.test", s.usn), members: slices.Clone(members)}
	s.objects = append(s.objects, o)
	return o
}

func (o *object) memberDNs() (dns []string) {
	for _, m := range o.members {
		if !m.deleted {
			dns = append(dns, m.dn)
		}
	}
	return dns
}

func text(s string) *ber.Packet {
	return ber.NewString(ber.ClassUniversal, ber.TypePrimitive, ber.TagOctetString, s, "")
}

func compound(class ber.Class, tag ber.Tag, children ...*ber.Packet) *ber.Packet {
	p := ber.Encode(class, ber.TypeConstructed, tag, nil, "")
	for _, c := range children {
		p.AppendChild(c)
	}
	return p
}

func sequence(children ...*ber.Packet) *ber.Packet {
	return compound(ber.ClassUniversal, ber.TagSequence, children...)
}

func result(tag ber.Tag, code int, message string) *ber.Packet {
	return compound(ber.ClassApplication, tag, ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, ber.TagEnumerated, code, ""), text(""), text(message))
}

func attribute(name string, values ...string) *ber.Packet {
	set := compound(ber.ClassUniversal, ber.TagSet)
	for _, v := range values {
		set.AppendChild(text(v))
	}
	return sequence(text(name), set)
}

func found(dn string, attributes ...*ber.Packet) *ber.Packet {
	return compound(ber.ClassApplication, goldap.ApplicationSearchResultEntry, text(dn), sequence(attributes...))
}

func (s *server) serve(c net.Conn) {
	defer c.Close()
	for fate := 0; fate != cut; {
		if fate == hang {
			_, _ = io.Copy(io.Discard, c)
		}
		p, err := ber.ReadPacket(c)
		if err != nil || len(p.Children) < 2 {
			return
		}
		w := bufio.NewWriter(c)
		send := func(parts ...*ber.Packet) { _, _ = w.Write(sequence(slices.Concat(p.Children[:1], parts)...).Bytes()) }
		s.with(func() {
			switch op := p.Children[1].Tag; {
			case op == goldap.ApplicationSearchRequest:
				fate = s.answer(parseSearch(p), send)
			case op == goldap.ApplicationBindRequest:
				s.binds++
				send(result(op+1, min(len(s.refusal), 1)*goldap.LDAPResultInvalidCredentials, s.refusal))
			case op == goldap.ApplicationExtendedRequest && s.tls == nil:
				send(result(op+1, goldap.LDAPResultUnavailable, "no certificate"))
			case op == goldap.ApplicationExtendedRequest:
				send(result(op+1, 0, ""))
				c = tls.Server(c, s.tls)
			}
		})
		w.Flush()
	}
}

func parseSearch(p *ber.Packet) search {
	fields := p.Children[1].Children
	q := search{base: fields[0].Value.(string), subtree: fields[1].Value.(int64) == goldap.ScopeWholeSubtree}
	for _, a := range fields[7].Children {
		q.attributes = append(q.attributes, strings.ToLower(a.Value.(string)))
	}
	if len(p.Children) > 2 {
		control, _ := goldap.DecodeControl(p.Children[2].Children[0])
		q.paging = control.(*goldap.ControlPaging)
	}
	return q
}

func (s *server) answer(q search, send func(...*ber.Packet)) (code int) {
	if s.before != nil {
		code = s.before(q)
	}
	limit := 1000
	from := ""
	next := goldap.NewControlPaging(0)
	if q.paging != nil {
		limit = min(limit, int(q.paging.PagingSize))
		from = string(q.paging.Cookie)
	}
	list := slices.DeleteFunc(slices.Clone(s.objects), func(o *object) bool {
		return o.deleted || o.dn < from || o.dn != q.base && !(q.subtree && strings.HasSuffix(o.dn, q.base))
	})
	slices.SortFunc(list, func(a, b *object) int { return strings.Compare(a.dn, b.dn) })
	switch {
	case code != 0:
		limit = min(limit, len(list)) / 2
	case q.base == "":
		send(found("", attribute("dsServiceName", s.name), attribute("supportedCapabilities", s.capability)))
	case len(list) == 0 && !q.subtree:
		code = goldap.LDAPResultNoSuchObject
	case len(list) > limit && q.paging == nil:
		code = goldap.LDAPResultSizeLimitExceeded
	case len(list) > limit:
		next.SetCookie([]byte(list[limit].dn))
	}
	for _, o := range list[:min(limit, len(list))] {
		send(found(o.dn, s.attributes(o, q.attributes)...))
	}
	if code >= 0 {
		send(result(goldap.ApplicationSearchResultDone, code, "\x1b[2J"), compound(ber.ClassContext, 0, next.Encode()))
	}
	return code
}

func (s *server) attributes(o *object, asked []string) (list []*ber.Packet) {
	for _, a := range asked {
		switch name, span, _ := strings.Cut(a, ";range="); {
		case name == "objectguid":
			list = append(list, attribute("objectGUID", fmt.Sprintf("\xff%015d", o.id)))
		case name == "usnchanged" && s.stamp == "uSNChanged":
			list = append(list, attribute(s.stamp, fmt.Sprint(o.usn)))
		case name == "mail":
			s.fetched++
			list = append(list, attribute(name, o.mail))
		case name == "member":
			from := 0
			dns := o.memberDNs()
			_, _ = fmt.Sscanf(span, "%d-", &from)
			switch dns = dns[min(from, len(dns)):]; {
			case from > 0 && s.rangeName != "":
				list = append(list, attribute(s.rangeName, dns...))
			case len(dns) > 1500:
				list = append(list, attribute(fmt.Sprintf("member;range=%d-%d", from, from+1499), dns[:1500]...), attribute(a))
			default:
				list = append(list, attribute(a, dns...))
			}
		}
	}
	return list
}
