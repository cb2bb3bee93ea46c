package provider

// table has one row for each value of the enum ConnectorPreset. It is never written.
var table = []Provider{
	{
		Name: "microsoft365-connector", Title: "Microsoft 365",
		Host: "*.mail.protection.outlook.com:25", HostFrom: FromTenantDomain,
		HostNames: []string{"*.mail.protection.outlook.com", "*.mx.microsoft"},
		// The tenant's daily limit depends on its licences, and counts only outside recipients.
		SignIn:         ByAddress | ByCertificate,
		RelaysBySender: true, AcceptsTags: true,
	},
	{
		Name: "microsoft365-submission", Title: "Microsoft 365",
		Host:      "smtp.office365.com:587",
		HostNames: []string{"*.office365.com", "smtp.office365.us", "smtp.partner.outlook.cn"},
		Limits:    Limits{Connections: 3, MessagesPerMinute: 30, RecipientsPerDay: 10_000},
		SignIn:    ByPassword | ByEntra, PasswordsEnd: true,
		OneSender: true, RefusesEmptySender: true,
	},
	{
		Name: "google-relay", Title: "Google's SMTP relay",
		Host: "smtp-relay.gmail.com:587", ImplicitTLS: true,
		HostNames: []string{"smtp-relay.gmail.com"},
		Limits:    Limits{MessagesPerDay: 10_000, RecipientsPerMessage: 100},
		SignIn:    ByAddress | ByPassword | ByServiceAccount, Password: googlePassword,
		AcceptsTags: true,
	},
	{
		Name: "gmail", Title: "Gmail",
		Host: "smtp.gmail.com:587", ImplicitTLS: true,
		HostNames: []string{"smtp.gmail.com"},
		Limits:    Limits{MessagesPerDay: 2000, RecipientsPerDay: 10_000, RecipientsPerMessage: 100},
		SignIn:    ByPassword | ByServiceAccount, Password: googlePassword,
		OneSender: true,
	},
	{
		Name: "amazon-ses", Title: "Amazon SES",
		Host: "email-smtp.*.amazonaws.com:587", HostFrom: FromRegion, ImplicitTLS: true,
		HostNames: []string{"email-smtp*.amazonaws.com"},
		// Each account has its own rate and daily quota.
		Limits: Limits{RecipientsPerMessage: 50},
		SignIn: ByPassword, Password: "the SMTP password",
		// Amazon's console recommends Mail Manager, and calls both kinds "SMTP credentials".
		Credentials:        Credentials{Name: "IAM SMTP credentials", UserPrefix: "AKIA", Other: "Mail Manager", OtherPrefix: "inp-"},
		RefusesEmptySender: true, VerifiesFrom: true, AcceptsTags: true,
		// SES replaces Date and Message-ID, which would break a signature of ours.
		Unsigned: "Amazon SES signs the mail", RefusesRepeats: true,
	},
	{
		Name: "microsoft365-hve", Title: "High Volume Email of Microsoft 365",
		Host:      "smtp.hve.mx.microsoft:587",
		HostNames: []string{"smtp.hve.mx.microsoft", "smtp-hve.office365.com"},
		// With the limit on the size, a larger message takes another connector, if there is one.
		Limits: Limits{Connections: 100, RecipientsPerMessage: 50, MessageSize: 10 << 20},
		SignIn: ByPassword | ByEntra, Scope: "https://outlook.office.com/.default",
		// High Volume Email has no mailbox, and ignores the switch for SMTP AUTH.
		PasswordCure: "check the password of USER, and that neither the tenant's security defaults nor an authentication policy without " +
			"AllowBasicAuthSmtp forbids it; or sign in with credentials.oauth, which High Volume Email requires after September 2028",
		TokenCure: "Microsoft has issued the token, so a permission is probably missing: grant admin consent for the application permission Mail.Send " +
			"of Office 365 Exchange Online, and if USER has a list of allowed applications, add the object ID of the enterprise application " +
			"with Add-HVEAppAccess",
		OneSender: true, RefusesEmptySender: true, InsideOnly: true,
		Remark: "High Volume Email takes only recipients inside the tenant, and only the account's own address as the sender",
	},
	{
		Name: "microsoft365-graph", Title: "Microsoft Graph",
		Host: "graph.microsoft.com:443", Graph: true,
		// Graph allows four calls at once, and the limits of the mailbox still count. Nobody has measured the size that it takes.
		Limits: Limits{Connections: 4, MessagesPerMinute: 30, RecipientsPerDay: 10_000, RecipientsPerMessage: 500},
		SignIn: ByEntra, Scope: "https://graph.microsoft.com/.default",
		OneSender: true, RefusesEmptySender: true,
		Unsigned: "Microsoft 365 writes the message anew and signs it",
		Remark:   "the mail goes by HTTPS to Microsoft Graph, which delivers to the header, so the node writes To, Cc and Bcc anew from the recipients",
	},
}

const googlePassword = "the app password, or with the JSON key of a service account"
