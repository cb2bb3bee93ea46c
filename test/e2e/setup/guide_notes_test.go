//go:build integration

package setup

// note has what the reader learns about a recipe from the text around it.
type note struct {
	// at is a part of the recipe. The note belongs to the first recipe of the page that has it.
	at string
	// skip is the reason why the recipe is not followed, and says has the words in which its section tells the reader.
	skip, says string
	// onlyOn limits skip: the recipe is still followed on that kind of host.
	onlyOn hostKind
	// alone gives the recipe a relay of its own, because the page's later recipes do not build on it.
	alone bool
	// serve starts a service, and before has the commands that the text asks for.
	serve  func(*office)
	before string
	// own has pairs of an example's value and the reader's own.
	own []string
	// edit opens the object to which some lines of YAML belong.
	edit string
	// smartHost gets the printers' mail from now on.
	smartHost string
}

type hostKind string

const (
	relayHost    hostKind = "relay"
	internetHost hostKind = "Internet host"
)

func (n note) isFollowedOn(kind hostKind) bool { return n.skip == "" || n.onlyOn == kind }

func notes() map[string][]note {
	// The node must not call a public authority. Mail has to flow while no certificate has come.
	const authority = "https://" + webHost + "/directory"
	return map[string][]note{
		"configuration": {
			{at: "directory undo 56", own: []string{"56", "$last"},
				before: `last=$(postroadctl directory log -o json | sed -n -E '/"revision"/{s/.*"revision": *"?([0-9]+).*/\1/p;q}')`},
		},
		"connectors": {
			{at: "sourceAddresses", own: []string{"192.0.2.1", "ADDRESS"}},
			{at: "triggerAccounts", before: `echo '{kind: Account, name: branch, spec: {password: Correct-Horse-7, sendAs: ["@branch.example"]}}' | postroadctl apply -f -`},
			// The last line only fetches mail, for which the package dequeue has a head office.
			{at: "method: atrn", own: []string{"postroadctl connector dequeue internet", ""}},
		},
		"devices": {
			{at: "relay.networks-=", before: "postroadctl device allow printer " + printerAddresses()[0]},
			{at: "device block", before: "postroadctl device allow scanner-2 10.3.0.40"}, // An earlier section has removed it.
		},
		"directories": {
			{at: "kind: DirectorySource", serve: (*office).serveLDAP, own: ownLDAP()},
			{at: "homeServers:", skip: "it names the servers of two sites", says: "If you have several servers"},
			{at: "attributes: [routingAddress", edit: "postroadctl edit DirectorySource corp"},
			{at: "patch Recipient ada", skip: "init makes that mailbox only on an Internet host", says: "A relay has none."},
			{at: "source confirm", skip: "no import is held", says: "If the removals are right"},
		},
		"dkim":          {{at: "dkim publish", serve: (*office).publishDKIM}},
		"internet-mail": {{at: "dkim publish", serve: (*office).publishDKIM}},
		"monitoring": {
			{at: "#!/bin/sh", skip: "it is a script for Nagios", says: "/usr/local/bin/check_postroad"},
			{at: "rule_files:", skip: "it configures Prometheus", says: "Prometheus"},
		},
		"programs": {{at: "transports:", skip: "it configures postroad-local", says: "`local.yaml`"}},
		"providers": {
			{at: "smtp.provider.example", alone: true, smartHost: otherHost},
			{at: "name: one-sender", skip: "it shows what init has made", says: "Do not apply this listing"},
			{at: "--provider amazon-ses", smartHost: amazonHost},
		},
		"recipients": {{at: "delete Recipient carla", before: "postroadctl patch Recipient sales group.members-=carla"}},
		"rules": {
			{at: "patch MailRule one-sender", onlyOn: relayHost, skip: "an Internet host has no such rule", says: "A relay that was set up with `--sender`"},
			{at: "name: fixed-sender", onlyOn: internetHost, skip: "it would defeat a relay's sender policy", says: "Only if you have no `one-sender`"},
		},
		"scanners": {
			{at: ":11332", serve: func(o *office) { o.serveMilter("127.0.0.1:11332") }},
			{at: ":8891", serve: func(o *office) { o.serveMilter("127.0.0.1:8891") }},
			{at: "10.0.0.9:10024", onlyOn: internetHost, skip: "a relay has no untrusted clients", says: "On a relay it scans nothing"},
			{at: "10.0.0.9:10026", serve: func(o *office) { o.serveContentFilter(":10026", ":10027") }},
		},
		"second-copy": {{at: "keptIn=berlin", skip: "a single relay has no other site", says: "keep its copies at another site"}},
		"smtp-auth":   {{at: "name: logins", serve: (*office).serveLDAP, own: ownLDAP()}},
		"tls": {
			{at: "agreeToTerms=true", own: []string{"agreeToTerms=true", "agreeToTerms=true tls.acme.url=" + authority}},
			{at: "dnsUpdate:", alone: true, edit: "postroadctl edit VirtualServer mx",
				own: []string{"agreeToTerms: true", "agreeToTerms: true\n    url: " + authority}},
			{at: "tls.certificateFile=", own: []string{" tls.certificateFile=", " tls.acme= tls.certificateFile="}},
		},
		"users": {
			{at: "source: staff", serve: (*office).serveLDAP, own: ownLDAP(), before: `postroadctl apply -f - <<'EOF'
{kind: DirectorySource, name: staff, spec: {urls: ["ldaps://dc1.corp.example"], bases: ["DC=corp,DC=example"], passwordsOnly: true,
  caFile: /etc/postroad/corp-ca.pem, credentials: {user: postroad@corp.example, passwordFile: /etc/postroad/ldap.password}}}
EOF`},
		},
		"virtual-servers": {{at: "bindings=:2525", skip: "its purpose is to close port 25", says: "Your devices must then use port 2525."}},
	}
}
