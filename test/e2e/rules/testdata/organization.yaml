{kind: Organization, name: example, spec: {postmaster: chief@example.test, failedMail: {keep: false}}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris, spec: {}}
---
{kind: Server, name: front, spec: {routingGroup: paris, fqdn: front.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
---
{kind: VirtualServer, name: front, spec: {server: front, bindings: ["127.0.0.1:2501"], retry: {first: 1s, second: 1s, third: 1s, subsequent: 1s}}}
---
{kind: Server, name: back, spec: {routingGroup: paris, fqdn: back.example.test, smtpAddress: "127.0.0.1:2502", gossipAddress: "127.0.0.1:6902", adminAddress: "127.0.0.1:6952"}}
---
{kind: VirtualServer, name: back, spec: {server: back, bindings: ["127.0.0.1:2502"], retry: {first: 1s, second: 1s, third: 1s, subsequent: 1s}}}
---
{kind: Server, name: edge, spec: {routingGroup: paris, fqdn: edge.example.test, smtpAddress: "127.0.0.1:2503", gossipAddress: "127.0.0.1:6903", adminAddress: "127.0.0.1:6953", hashedRecipients: true}}
---
{kind: VirtualServer, name: edge, spec: {server: edge, bindings: ["127.0.0.1:2503"], retry: {first: 1s, second: 1s, third: 1s, subsequent: 1s}}}
---
{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, localBridgeheads: [back], smartHosts: ["OUTSIDE"], addressSpaces: ["SMTP:*"]}}
---
{kind: Recipient, name: alice, spec: {addresses: [alice@example.test], mailbox: {homeServer: front}}}
---
{kind: Recipient, name: chief, spec: {addresses: [chief@example.test], mailbox: {homeServer: front}}}
---
{kind: Recipient, name: bruno, spec: {addresses: [bruno@example.test], mailbox: {homeServer: back}}}
---
{kind: Recipient, name: reader, spec: {addresses: [reader@example.test], mailbox: {homeServer: back}}}
---
{kind: Recipient, name: shy, spec: {addresses: [shy@example.test], mailbox: {homeServer: back}, restrictions: {authenticatedSendersOnly: true}}}
---
{kind: Recipient, name: archive, spec: {addresses: [archive@example.test], mailbox: {homeServer: back}, restrictions: {authenticatedSendersOnly: true, maxReceiveSize: 10}}}
---
{kind: Recipient, name: away, spec: {addresses: [away@example.test], mailbox: {homeServer: back, forwardTo: known@outside.test, deliverAndForward: true}}}
---
{kind: Recipient, name: team, spec: {addresses: [team@example.test], group: {members: [alice, bruno]}}}
---
{kind: Recipient, name: news, spec: {addresses: [news@example.test], group: {members: [bruno, reader], owner: chief, reportToOwner: true}}}
---
{kind: MailRule, name: archive, spec: {action: journal, to: archive@example.test}}
