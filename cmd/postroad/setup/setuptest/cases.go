package setuptest

// step is one start. The fields patch, stored and want are written like the arguments of `postroadctl patch`.
type step struct {
	// patch is an administrator's change before the start, and stored is what an earlier version has left.
	patch, stored     string
	networks, objects string
	// want has fields of a stored object after the start.
	want string
	// warns is a part of the log, and quiet says that the log has no warning.
	warns string
	quiet bool
}

func cases() map[string][]step {
	const (
		org      = "Organization example "
		defaults = org + "secondCopy.mode=prefer secondCopy.insideOnly=true failedMail.keep=true postmaster=ada@example.com " +
			"authservId=example.com security=strict protectChanges=true "
		lost     = org + "secondCopy.insideOnly= failedMail= postmaster= authservId="
		lan      = "10.1.0.0/16"
		narrowed = "VirtualServer mx relay.networks=[10.1.1.0/24]"
		tuned    = org + "secondCopy.mode=require secondCopy.insideOnly= postmaster=it@example.com maxRecipients=700 "
		public   = "{kind: Device, name: scanner, spec: {addresses: [11.1.0.7]}}"
	)
	spec := func(fields string) string { return "{kind: Organization, name: example, spec: {" + fields + "}}" }
	size := spec("maxMessageSize: 60MiB")
	return map[string][]step{
		"only a size at the first start": {{objects: size, want: defaults + "maxMessageSize=60MiB", quiet: true}},
		"a size comes and goes": {
			{quiet: true},
			{objects: size, want: defaults + "maxMessageSize=60MiB", quiet: true},
			{objects: spec("maxRecipients: 700"), want: defaults + "maxMessageSize=50MiB"},
			{want: defaults + "maxRecipients="},
		},
		"a block is written in part": {{objects: spec("failedMail: {keep: false}, secondCopy: {mode: require}"),
			want: org + "failedMail.keep=false secondCopy.mode=require secondCopy.insideOnly=true"}},
		"a default is switched off in another spelling": {{objects: "[" + spec("Second_Copy: {InsideOnly: false}, AuthservID: ''") + "]",
			want: org + "secondCopy.mode=prefer secondCopy.insideOnly= authservId="}},
		"an upgrade adds no default": {{objects: size}, {stored: lost, objects: spec("maxMessageSize: 60MiB, secondCopy: {mode: prefer}"), want: lost}},
		"a patch outlives unchanged settings": {
			{networks: lan},
			{patch: narrowed, networks: lan, want: narrowed},
			{networks: lan, objects: size, want: narrowed},
			{networks: "10.1.1.0/24", want: narrowed, objects: size, quiet: true},
			{networks: "10.2.0.0/16", want: "VirtualServer mx relay.networks=[10.2.0.0/16]"},
		},
		"a patch of the Organization outlives a size": {
			{},
			{patch: tuned, objects: size, want: tuned + "maxMessageSize=60MiB"},
			{want: tuned + "maxMessageSize=50MiB"},
			{objects: spec("postmaster: bob@example.com"), want: org + "postmaster=bob@example.com secondCopy.mode=require"},
		},
		"a lost route": {{}, {warns: "may leave queued mail waiting", objects: "{kind: SMTPConnector, name: internet, spec: {routingGroup: office, " +
			"smartHosts: ['[192.0.2.1]'], addressSpaces: ['SMTP:*'], restrictions: {maxMessageSize: 1MiB}}}"}},
		"networks at the first start":        {{networks: "172.16.0.0/8", warns: "lets 172.0.0.0/8"}},
		"more and fewer networks":            {{networks: lan}, {networks: lan + ",172.16.0.0/8", warns: "lets 172.0.0.0/8"}, {networks: lan, warns: "may refuse clients"}},
		"a public device at the first start": {{objects: public, warns: "public"}},
		"a public device later":              {{}, {objects: public, warns: "public"}, {objects: public, quiet: true}},
		"an address is taken from the provider": {{}, {warns: "bob@example.com: is taken away",
			objects: "{kind: Recipient, name: bob, spec: {addresses: [bob@example.com], contact: {targetAddress: bob@partner.example}}}"}},
		"a lost protection": {{}, {objects: "{kind: VirtualServer, name: submission, spec: {routingGroup: office, preset: submission}}",
			warns: "rateLimits"}},
	}
}
