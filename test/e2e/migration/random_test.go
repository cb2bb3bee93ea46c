//go:build integration

package migration

import (
	"math/rand/v2"
	"slices"
	"strings"
)

// site is a random configuration of Postfix, made of the parameters that relays commonly use.
// Every one of them should convert completely.
type site struct {
	*rand.Rand
	files map[string]string
}

func randomSite(r *rand.Rand) (files map[string]string) {
	s := site{r, map[string]string{}}
	s.set("compatibility_level", "2", "3.6")
	s.set("myhostname", "relay.corp.example.test")
	s.set("myorigin", "$myhostname", "$mydomain")
	s.set("smtp_tls_security_level", "may", "encrypt")
	s.maybe(2, "recipient_delimiter", "+")
	s.clients()
	s.domains()
	s.routes()
	s.rewriting()
	return s.files
}

func (s site) oneIn(n int) bool { return s.IntN(n) == 0 }

func (s site) set(name string, values ...string) string {
	value := pick(s.Rand, values...)
	s.files["main.cf"] += name + " = " + value + "\n"
	return value
}

func (s site) maybe(n int, name string, values ...string) {
	if s.oneIn(n) {
		s.set(name, values...)
	}
}

// some keeps about two thirds of the items, in their order.
func (s site) some(items ...string) []string {
	return slices.DeleteFunc(items, func(string) bool { return s.oneIn(3) })
}

func (s site) table(kind, name string, lines ...string) string {
	s.files[name] = strings.Join(lines, "\n") + "\n"
	if kind == "hash" && name != "aliases" {
		kind = pick(s.Rand, "hash", "texthash")
	}
	return kind + ":/etc/postfix/" + name
}

func (s site) clients() {
	networks := append(s.some("!10.20.4.200", "!10.20.66.0/24"), "127.0.0.0/8",
		pick(s.Rand, "10.20.0.0/16", "10.20.4.0/24 10.20.8.5", s.table("cidr", "networks", "10.20.4.0/24 OK", "10.20.64.0/18 OK")))
	s.set("mynetworks", strings.Join(networks, ", "))
	clients := "check_client_access " + pick(s.Rand,
		s.table("cidr", "clients_cidr", s.some("10.20.4.200 DUNNO", "10.20.4.128/25 REJECT", "10.20.8.0/24 DEFER later", "10.99.0.0/16 OK",
			"203.0.113.9 REJECT go away")...),
		s.table("hash", "clients", s.some("10.20 OK", "10.20.8 REJECT", "10.99.0.1 OK", "203.0.113 550 5.7.1 not you")...))
	senders := "check_sender_access " + pick(s.Rand,
		s.table("hash", "senders", s.some("spam.example.test REJECT", "friend@mail.spam.example.test DUNNO", "news@ 450 later", "<> REJECT no bounces")...),
		s.table("regexp", "senders_regexp", s.some(`/^friend@/ DUNNO`, `/spam\.example\.test$/ REJECT`, `/^(cron|root)@/ DEFER`)...))
	recipients := "check_recipient_access " + s.table("hash", "recipients",
		s.some("partner.example.test REJECT", "boss@partner.example.test DUNNO", "bob@corp.example.test REJECT has left")...)
	shuffled := func(items ...string) string {
		items = s.some(items...)
		s.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
		return strings.Join(items, ",\n  ")
	}
	s.maybe(2, "smtpd_relay_restrictions", "permit_mynetworks, reject_unauth_destination",
		shuffled(clients, senders, "permit_sasl_authenticated")+" permit_mynetworks defer_unauth_destination")
	s.maybe(5, "smtpd_client_restrictions", "permit_mynetworks, reject", clients)
	s.maybe(3, "smtpd_sender_restrictions", senders,
		"check_sender_access "+s.table("hash", "allowed", "corp.example.test OK", "alarm@corp.example.test DUNNO", "mfp3.example.test OK", "cron@ OK")+", reject")
	s.maybe(2, "smtpd_recipient_restrictions", shuffled("permit_mynetworks", clients, senders, recipients, "reject_non_fqdn_recipient"),
		"permit_mynetworks, reject_unauth_destination, reject_rbl_client bl.example.test")
	if s.oneIn(3) {
		s.files["master.cf"] = "smtp inet n - y - - smtpd\n2525 inet n - y - - smtpd\n  -o mynetworks=10.20.66.0/24,10.20.4.11\n" +
			pick(s.Rand, "", "  -o { smtpd_client_restrictions = permit_mynetworks, reject }\n", "  -o smtpd_recipient_restrictions=\n") +
			"smtp unix - - y - - smtp\nrelay unix - - y - - smtp\nerror unix - - y - - error\ndiscard unix - - y - - discard\n"
	}
}

func (s site) domains() {
	if s.set("mydestination", "", "$myhostname, localhost") != "" {
		s.set("alias_maps", s.table("hash", "aliases", "backup-job: "+pick(s.Rand, "ada@corp.example.test", "joe@elsewhere.example.test, bob@corp.example.test")))
	}
	if !s.oneIn(3) {
		s.set("relay_domains", "corp.example.test", "$mydomain, partner.example.test")
		s.maybe(2, "relay_recipient_maps", s.table("hash", "relay_recipients",
			append(s.some("bob@corp.example.test OK", "@lab.corp.example.test OK", "@partner.example.test OK"), "ada@corp.example.test OK")...))
	}
	if s.oneIn(2) {
		s.set("virtual_alias_maps", s.table("hash", "virtual", s.some(
			"info@corp.example.test ada@corp.example.test, joe@elsewhere.example.test",
			"bob@corp.example.test bob@corp.example.test, archive@elsewhere.example.test",
			"kim@partner.example.test kim@elsewhere.example.test",
			"brand.example.test anything\nsales@brand.example.test info@corp.example.test"+pick(s.Rand, "", "\n@brand.example.test ada@corp.example.test"),
			"@old.example.test @corp.example.test")...))
	}
}

func (s site) routes() {
	host := s.set("relayhost", "", "[out.isp.example.test]", "[smtp.provider.example.test]:587", "[smtp.provider.example.test]:submission",
		"isp.example.test", "isp.example.test:587")
	if host == "" { // Postfix would bounce mail for a foreign localhost, but Postroad would try to connect to it
		s.files["main.cf"] = strings.Replace(s.files["main.cf"], "mydestination = \n", "mydestination = localhost\n", 1)
	}
	logins := s.some("[bulk.example.test]:587 shop:invented-2")
	if host != "" && !s.oneIn(3) {
		logins = append(logins, host+" devices:invented-1")
	}
	if s.oneIn(2) {
		transports := s.some("corp.example.test relay:[mbx.corp.example.test]", ".corp.example.test smtp:[mbx.lab.example.test]:2526", "other.corp.example.test :",
			"partner.example.test "+pick(s.Rand, ":[gate.partner.example.test]", "error:no mail for partners",
				"discard:"), "boss@partner.example.test smtp:[mbx.lab.example.test]")
		if host != "isp.example.test:587" { // Postroad has one port for all MX hosts
			transports = append(transports, s.some(".partner.example.test smtp:")...)
		}
		s.set("transport_maps", s.table("hash", "transport", transports...))
	}
	if s.oneIn(2) {
		s.set("sender_dependent_relayhost_maps", s.table("hash", "by_sender", s.some("billing@corp.example.test [smtp.cloud.example.test]:587",
			"@corp.example.test [out.isp.example.test]:2526", "alarm@corp.example.test DUNNO", "@shop.example.test [bulk.example.test]:587", "<> [bulk.example.test]")...))
		if strings.HasPrefix(host, "[") && s.oneIn(2) {
			s.set("smtp_sender_dependent_authentication", "yes")
			logins = append(logins, s.some("billing@corp.example.test billing:invented-4", "@mfp3.example.test scans:invented-5")...)
		} else if strings.Contains(s.files["by_sender"], "smtp.cloud") { // an unused password for a bare name would be reported
			logins = append(logins, "smtp.cloud.example.test cloud:invented:3")
		}
	}
	if host != "" {
		s.set("smtp_sasl_auth_enable", "yes")
		s.set("smtp_sasl_security_options", "noanonymous")
		s.set("smtp_sasl_password_maps", s.table("hash", "sasl_passwd", logins...))
	}
}

func (s site) rewriting() {
	senders := func(name string) string {
		if s.oneIn(2) {
			return s.table("regexp", name, s.some(`/^(.+)@([a-z0-9]+)\.corp\.example\.test$/ ${1}-$2@corp.example.test`, `/^scan@/ devices@corp.example.test`,
				`/@app\./ billing@corp.example.test`)...)
		}
		return s.table("hash", name, s.some("scan@mfp3.example.test cron@app.example.test", "cron@app.example.test billing@corp.example.test",
			"@db1.corp.example.test @corp.example.test", "root@corp.example.test it@corp.example.test", "scanner devices@corp.example.test")...)
	}
	s.maybe(3, "sender_canonical_maps", senders("sender_canonical"))
	s.maybe(6, "sender_canonical_classes", "envelope_sender")
	s.maybe(5, "recipient_canonical_maps", s.table("hash", "recipient_canonical", "ada@old.example.test ada@corp.example.test",
		"lea@eu.partner.example.test joe@elsewhere.example.test"))
	s.maybe(4, "masquerade_domains", "corp.example.test", "!lab.corp.example.test $mydomain")
	s.maybe(4, "masquerade_exceptions", "root")
	s.maybe(3, "local_header_rewrite_clients", "permit_mynetworks", "static:all")
	s.maybe(3, "smtp_generic_maps", senders("generic"))
	edits := func() []string {
		return s.some(`/^(X-Mailer|User-Agent):/ IGNORE`, `/^X-Originating-IP: \[10\./ IGNORE`, `/^Subject: Invoice ([0-9]+)/ REPLACE Subject: Bill $1`,
			`/^Subject:(.*)/ REPLACE Subject: [relay]$1`, `/^Reply-To:.*@app\./ PREPEND X-Relayed: yes`)
	}
	s.maybe(3, "header_checks", s.table("regexp", "header_checks",
		append(s.some(`/^Subject:.*pills/ REJECT no thanks`, `/^Subject: Test page$/ DISCARD`), edits()...)...))
	s.maybe(4, "smtp_header_checks", s.table("regexp", "smtp_header_checks", edits()...))
}
