package vserver

import (
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
)

// This file has the order in which the settings of a virtual server decide each SMTP command. An entry consists of the
// setting's name, whether the setting is in use, and the function that decides (list.go). The first entry that refuses
// gives the reply. An entry without a name belongs to no setting, and many of those only prepare later entries. An
// entry that refuses all mail alike must be known to [Set.Readiness] too.

// always marks an entry that is in its list whatever the virtual server's settings are. Such an
// entry has a default that refuses, or it reads something that can change without new rules.
const always = true

// connectOrder returns the entries that decide whether a new connection is greeted.
func connectOrder(r *rules) list[arrival] {
	return list[arrival]{
		{"", always, arrival.needOrganization},
		{"state", r.paused, arrival.refuseWhilePaused},
		{"drain", r.noIntegrated, arrival.refuseWhileDrained},
		{"clients", r.onlyListedClients, arrival.refuseUnlisted},
		{"connectionControl", r.admission.hasConnectionControl(), arrival.controlConnection},
		{"preset", r.admission.presetClients != nil, arrival.admitOnlyRelayClients},
		{"rateLimits", r.limitsConnections(), arrival.limitConnectionRate},
	}
}

// mailOrder returns the entries that decide on MAIL. The entries after openTransaction can use the envelope.
//
// HELO has no list. As in Postfix, the checks of its name wait for RCPT, where the log can name the mail.
func mailOrder(r *rules) list[*session] {
	return list[*session]{
		{"", always, (*session).needRoom},
		{"secondCopy", always, (*session).needSecondCopy},
		{"state", r.paused, (*session).refuseWhilePaused},
		{"drain", always, (*session).refuseWhileDrained},
		{"tls.required", r.tlsRequired, (*session).requireTLS},
		{"authentication.required", r.authRequired, (*session).requireSignIn},
		{"limits.maxSessionSize", r.maxSessionSize > 0, (*session).limitSessionSize},
		{"", always, (*session).readSender},
		{"", always, (*session).decideTrust},
		{"", r.completeAddresses, (*session).completeSender},
		{"", always, (*session).slowDownStrangers},
		{"MessageFilter", len(r.filters.list) > 0, (*session).filterSender},
		{"senderPolicy.refuseOwnDomains", r.sender.refuseOwnDomains, (*session).refuseOwnDomains},
		{"senderPolicy.refuseNullMx", r.sender.refuseNullMX, (*session).refuseNullMX},
		{"sendAs", always, (*session).requireOwnSender},
		{"", r.sender.usePrimaryAddress, (*session).usePrimaryAddress},
		{"", always, (*session).openTransaction},
		{"", always, (*session).needRoomIfBlocked},
		{"MailRule", len(r.mailRules) > 0, (*session).applyRulesAtMail},
		{"rateLimits", len(r.rateLimits) > 0, (*session).limitMessageRate},
		{"", always, (*session).beginPrecheck},
		{"", r.reverseLookup, (*session).lookUpClientName},
		{"", len(r.checks) > 0, (*session).beginCheckRun},
		{"", len(r.blockLists.lists) > 0, (*session).beginBlockListSearch},
		{"milters", always, (*session).milterMail},
	}
}

// rcptOrder returns the entries that decide on RCPT. Relaying is refused before a client can learn whether an address
// exists. No entry can overrule an earlier refusal, so no check, rule or milter can open the relay.
func rcptOrder(r *rules) list[*session] {
	return list[*session]{
		{"relay.only", r.relay.onlyRelayClients, (*session).serveOnlyRelayClients},
		{settingRefusedRecipients, len(r.recipient.refused) > 0, (*session).filterRecipient},
		{settingRelay, always, (*session).controlRelay},
		{"recipientFilter.acceptUnknown", always, (*session).requireKnownRecipient},
		{settingRelay, always, (*session).refuseSenderRouting},
		{"blockLists", len(r.blockLists.lists) > 0, (*session).refuseListedClient},
		{"MailRule", len(r.mailRules) > 0, (*session).applyRulesAtRcpt},
		{settingPrecheck, always, (*session).precheckRecipient},
		{"checks", len(r.checks) > 0, (*session).checkRecipient},
		{"", always, (*session).roomForRecipient},
		{"rateLimits", len(r.rateLimits) > 0, (*session).limitRecipientRate},
		{"milters", always, (*session).milterRcpt},
	}
}

// dataOrder returns the entries that decide on the DATA command.
func dataOrder(r *rules) list[*session] {
	return list[*session]{
		{"checks", len(r.checks) > 0, (*session).checkData},
	}
}

// contentOrder returns the entries that decide just before the content is read. A client that sends BDAT or uses the
// mail API has no DATA command, so it meets the checks of that stage here.
func contentOrder(r *rules) list[*session] {
	return list[*session]{
		{"rateLimits", len(r.rateLimits) > 0, (*session).limitMessageRate},
		{"checks", len(r.checks) > 0, (*session).checkData},
	}
}

// contentSteps returns the steps that need the whole message, in their order. They are chosen for each message, because
// a message without any can stream straight to the spool. Mail from another node of the cluster met them where it
// entered.
func (s *session) contentSteps(r *rules) (steps []contentStep) {
	if s.client.isNode {
		return nil
	}
	if limits := r.fieldLimits(); len(limits) > 0 && !s.env.Scanned {
		steps = append(steps, fieldLimitStep(limits))
	}
	if s.authenticatesMessage(r) { // DKIM must be verified before any step changes the message.
		steps = append(steps, func(sub *mail.Submission, d *draft.Draft) error { return s.authenticateSender(r, sub, d) })
	}
	if s.ruleRun != nil && s.ruleRun.needsContent {
		steps = append(steps, s.applyRulesToContent)
	}
	if s.checkRun.needsContent() {
		steps = append(steps, s.checkRun.checkContent)
	}
	rewriting := s.rewriteStep()
	// Directory names alone are no reason to hold the message, because they can also be put in while it streams.
	if len(steps) > 0 || rewriting != nil || s.milters != nil {
		steps = append(steps, s.applyDirectoryNames)
	}
	if rewriting != nil {
		steps = append(steps, rewriting)
	}
	if s.milters != nil {
		steps = append(steps, s.milterContent)
	}
	return steps
}
