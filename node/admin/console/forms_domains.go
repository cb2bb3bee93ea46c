package console

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// domains lists the keys of the organisation's domains.
func (r *request) domains() ([]string, error) {
	policies, err := r.objects(directory.KindRecipientPolicy)
	return directory.DomainsOf(policies), err
}

func addDomain(f *form) error {
	places, err := f.mailboxPlaces()
	if err != nil {
		return err
	}
	elsewhere := field{Name: "shared", Label: "Another mail system also has mailboxes in this domain", Check: true,
		Help: "Mail for unknown addresses is then relayed instead of refused."}
	if places.relay {
		elsewhere.Label = "The mailboxes of this domain are at the provider"
		elsewhere.Value = "true"
	}
	domain := f.ask(field{Name: "domain", Label: "Domain", Path: "domains", Required: true, Example: "example.org"})
	shared := f.ask(elsewhere) != ""
	if !f.ready() {
		return nil
	}
	domain = strings.ToLower(strings.Trim(domain, "@."))
	domains, err := f.r.domains()
	switch {
	case mail.CheckDomain(domain) != nil:
		f.fail("domain", "“%s” is not a domain. Write it like example.org.", domain)
	case slices.Contains(domains, directory.DomainKey(domain)):
		f.fail("domain", "%s is one of your domains already.", domain)
		f.link("See its DNS records", link("/tasks/dns", "domain", domain))
	}
	if err != nil || !f.ready() {
		return err
	}
	key := directory.Key{Kind: directory.KindRecipientPolicy, Name: "default"}
	o, file, err := f.find(key)
	if o == nil || file != nil {
		// A policy of its own leaves the file of the usual policy true.
		o = &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: domain},
			Spec: &directoryv1.Object_RecipientPolicy{RecipientPolicy: &directoryv1.RecipientPolicy{}}}
		f.create(o)
	} else {
		f.change(o)
	}
	policy := o.GetRecipientPolicy()
	policy.Domains = append(policy.Domains, &directoryv1.PolicyDomain{Domain: domain, Shared: shared})
	f.say("Postroad accepts mail for the addresses in %s that you give to people and distribution groups.", domain)
	if shared {
		f.say("Mail for all other addresses in the domain goes on to the system that has their mailboxes.")
	} else {
		f.say("It refuses mail for all other addresses in the domain, also from your own people.")
	}
	if file != nil {
		f.say("The domain gets a RecipientPolicy of its own, because the policy “default” comes from the file %s.", file.GetName())
	}
	hosts, unread := mailHosts(f.r)
	if len(hosts) > 0 {
		f.say("The next page shows the DNS records to publish.")
	} else {
		f.say("No server accepts mail from the Internet, so no MX record can point to Postroad. The next page says what to do about DNS.")
	}
	f.say("DKIM signatures for the domain need a key, which only an administrator with a shell can create. The next page has the steps.")
	f.reason = "Add the domain " + domain
	f.done = link("/tasks/dns", "domain", domain)
	return cmp.Or(err, unread)
}

// domainRecords is the data of the page with the DNS records of a domain.
type domainRecords struct {
	Domain       string
	Domains      []string
	Table        table
	NoMX, NoDKIM bool
}

func dnsPage(r *request) (*content, error) {
	domains, err := r.domains()
	if err != nil {
		return nil, err
	}
	if len(domains) == 0 {
		return nil, status.Error(codes.NotFound, "The organisation has no domain yet. An administrator can add one on the Tasks page.")
	}
	d := domainRecords{Domain: directory.DomainKey(cmp.Or(r.Form.Get("domain"), domains[0])), Domains: domains}
	if !slices.Contains(domains, d.Domain) {
		return nil, status.Errorf(codes.NotFound, "%s is not one of your domains, which are %s.", d.Domain, someOf(domains))
	}
	hosts, err := mailHosts(r)
	if err != nil {
		return nil, err
	}
	t := view.NewTable("NAME", "TYPE", "VALUE", "PURPOSE")
	for _, host := range hosts {
		t.Add(d.Domain, "MX", "10 "+host+".", "Brings the domain's mail to this host.")
	}
	if d.NoMX = len(hosts) == 0; !d.NoMX {
		t.Add(d.Domain, "TXT", doctor.FirstSPF, "SPF: the MX hosts may send for the domain.")
		t.Add("_dmarc."+d.Domain, "TXT", doctor.FirstDMARC(d.Domain), "DMARC: receivers send you reports.")
	}
	c := &content{title: "DNS records of " + d.Domain, template: "forms_dns", data: &d}
	keys, err := directoryv1.NewKeyServiceClient(r.conn).ListKeys(r.Context(), &directoryv1.ListKeysRequest{Names: []string{d.Domain}})
	if err != nil && status.Code(err) != codes.NotFound {
		c.missing = []string{"The DKIM keys are not known: " + status.Convert(err).Message()}
	}
	for _, k := range keys.GetKeys() {
		t.Add(k.GetRecordName(), "TXT", k.GetRecordValue(), "DKIM: the public key for your signatures.")
	}
	d.Table = plainTable(t)
	d.NoDKIM = len(keys.GetKeys()) == 0 && c.missing == nil
	return c, nil
}

// mailHosts names the hosts that take mail from any client on port 25: those of the perimeter, if it has any.
func mailHosts(r *request) ([]string, error) {
	servers, err := r.objects(directory.KindServer)
	if err != nil {
		return nil, err
	}
	listeners, err := r.objects(directory.KindVirtualServer)
	var all, perimeter []string
	for _, o := range directory.Listeners(slices.Concat(servers, listeners)) {
		v := o.GetVirtualServer()
		i := slices.IndexFunc(servers, func(s *directoryv1.Object) bool { return s.GetMetadata().GetName() == v.GetServer() })
		if i < 0 || !takesInternetMail(v) {
			continue
		}
		host := cmp.Or(v.GetFqdn(), servers[i].GetServer().GetFqdn())
		all = append(all, host)
		if servers[i].GetServer().GetPerimeter() {
			perimeter = append(perimeter, host)
		}
	}
	if len(perimeter) > 0 {
		all = perimeter
	}
	slices.Sort(all)
	return slices.Compact(all), err
}

// takesInternetMail is false for an inside relay, whose MX record would make all mail of the domain bounce.
func takesInternetMail(v *directoryv1.VirtualServer) bool {
	restricted := v.GetPreset() != directoryv1.Preset_PRESET_UNSPECIFIED || len(v.GetClients()) > 0 ||
		v.GetRelay().GetOnly() || v.GetAuthentication().GetRequired() || v.GetConnectionControl().GetOnly()
	return !restricted && slices.ContainsFunc(directory.Bindings(v), func(b string) bool {
		at := directory.ParseBinding(b)
		return at.Port() == 25 && !at.Addr().IsLoopback()
	})
}
