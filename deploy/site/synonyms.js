// This code stands between ranking.js and the theme's search worker. It turns a query into the words of the manual.

// Each row has the words to search for, and then the spellings that they replace, which may also end in a plural s.
// A spelling that has a meaning of its own in the manual stands on both sides.
const SYNONYMS = [
  // Products
  ["Microsoft 365", "O365, M365, MS365, Office365, Microsoft365, Exchange Online, EXO"],
  ["Microsoft Entra", "Azure AD, AzureAD, AAD"],
  ["Active Directory", "AD"],
  ["Google Workspace", "G Suite, GSuite"],
  ["another smart host", "SendGrid, Mailgun, Mailjet, Postmark, SMTP2GO, Brevo"],
  ["Kubernetes", "k8s, k3s"],
  ["Let's Encrypt", "letsencrypt, lets encrypt"],
  ["Nagios", "Icinga, Checkmk"],

  // Mail
  ["smart host", "smarthost"],
  ["bounce", "NDR, non-delivery report"],
  ["DSN bounces", "DSN"],
  ["catch alias", "catchall, catch-all"],
  ["distribution group", "mailing list, distribution list"],
  ["postsuper hold delete", "postsuper"],
  ["stuck queued queue", "stuck mail, mail stuck"],
  ["throttle throttling sending limits", "throttle, throttling"],
  ["rate limit", "ratelimit"],
  ["journal archive", "archiving, journaling"],
  ["BCC journal", "BCC, always_bcc"],
  ["rewriting", "masquerade, masquerading"],
  ["PTR", "rDNS, reverse DNS"],
  ["IMAP", "POP3"],
  ["printers", "MFP, MFD, copier"],

  // Protection
  ["avoid open relay", "open relay"],
  ["whitelist", "allowlist"],
  ["blacklist block", "blacklist, denylist"],
  ["DNS block list", "DNSBL, RBL"],
  ["Spamhaus block list", "Spamhaus"],
  ["SMTP authentication", "SASL"],
  ["465 implicit", "SMTPS"],
  ["Gmail app password", "app password"],
  ["TLS certificate", "cert"],
  ["greylisting", "graylist, graylisting"],
  ["virus", "antivirus, anti-virus"],
  ["spam", "antispam, anti-spam"],
  ["SSL TLS certificate", "SSL"],
  ["TLS 1.0", "TLSv1, TLSv1.0, TLS1.0"],
  ["OAuth", "OAuth2, modern auth, modern authentication"],
  ["XOAUTH2 OAuth", "XOAUTH2"],
  ["Basic authentication OAuth", "basic auth"],
  ["OpenID single sign-on", "SSO, SAML, MFA, 2FA"],

  // Operation
  ["high availability", "HA"],
  ["failover", "fail-over, fallback relay"],
  ["firewall port ports", "firewall"],
  ["uninstall remove", "uninstall"],
  ["remove host", "decommission"],
  ["update upgrade", "update"],
  ["console", "GUI, webui"],
  ["maillog logs", "maillog, log file"],
  ["sizing", "system requirement, hardware"],
  ["memory", "RAM"],
  ["HTTP API", "REST API"],

  // The text is British, and the names in the API are American.
  ["organization organisation", "organisation, organization"],
  ["licence license", "licence, license"],
];

addEventListener("message", ({ data: message }) => {
  if (typeof message.data !== "string") {
    return;
  }
  const words = new Map(SYNONYMS.flatMap(([ours, theirs]) => theirs.toLowerCase().split(", ").map(spelling => [spelling, ours])));
  const spellings = [...words.keys()].join("|").replaceAll(".", "\\.");
  // Only whole words are replaced, so that a pasted name such as smtp.office365.com stays as it is.
  const pattern = new RegExp(`(^|\\s)(${spellings})s?(?=\\s|$)`, "gi");
  message.data = message.data.replace(pattern, (_, space, spelling) => space + words.get(spelling.toLowerCase()));
});
