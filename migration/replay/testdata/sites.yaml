{kind: RoutingGroup, name: office}
---
{kind: RoutingGroup, name: dmz}
---
{kind: RoutingGroupConnector, name: office-dmz, spec: {sourceGroup: office, targetGroup: dmz, cost: 1}}
---
{kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.example.test}}
---
{kind: Server, name: gate, spec: {routingGroup: dmz, fqdn: gate.example.test}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
kind: VirtualServer
name: smtp
spec:
  server: relay
  defaultSender: true
  relay: {networks: [10.1.0.0/16]}
  senderPolicy: {refuseOwnDomains: false}
  limits: {maxMessageSize: 1M}
  blockLists: {lists: [{zone: list.example}]}
  rateLimits: [{per: client, messages: 1}]
---
{kind: VirtualServer, name: printers, spec: {server: relay, clients: [10.2.0.0/24], preset: relay, oldDevices: {senderDomain: example.test}}}
---
{kind: VirtualServer, name: submission, spec: {server: relay, bindings: [":587"], preset: submission}}
---
{kind: VirtualServer, name: apps, spec: {server: relay, bindings: [":2525"], clients: [10.3.0.0/24], preset: relay}}
---
{kind: VirtualServer, name: gate, spec: {server: gate}}
---
{kind: Account, name: erp, spec: {sendAs: [erp@example.test]}}
---
{kind: SMTPConnector, name: provider, spec: {routingGroup: dmz, addressSpaces: ["*"], smartHosts: ["smtp.provider.example:587"]}}
---
{kind: SMTPConnector, name: shop, spec: {routingGroup: dmz, addressSpaces: ["*"], senders: ["@shop.example"], smartHosts: ["[192.0.2.7]"]}}
---
{kind: SMTPConnector, name: direct, spec: {routingGroup: office, addressSpaces: [partner.example]}}
---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.test, postmaster@example.test], mailbox: {homeServer: gate}}}
---
{kind: Recipient, name: bob, spec: {addresses: [bob@example.test], contact: {targetAddress: bob@example.com}}}
---
{kind: Recipient, name: team, spec: {addresses: [team@example.test], group: {members: [ada, bob]}}}
---
{kind: MailRule, name: big, spec: {match: "size > 500K", action: refuse}}
---
{kind: MailRule, name: junk, spec: {match: "sender = junk@example.org", action: refuse}}
---
{kind: MailRule, name: lottery, spec: {match: "header.Subject ~ *lottery*", action: bounce}}
---
{kind: MailRule, name: late, spec: {match: "recipient = late@example.com and connector = provider", action: hold, servers: [gate]}}
---
{kind: MailRule, name: moved, spec: {match: "recipient = moved@example.com", action: redirect, to: new@example.com}}
---
{kind: MailRule, name: scan, spec: {match: "recipient = scan@example.com", action: redirect, to: "scanner.example.test:10025"}}
---
{kind: MailRule, name: void, spec: {match: "recipient = void@example.com", action: discard}}
---
{kind: MailRule, name: rename, spec: {action: rewrite, fields: [sender, recipient], addresses: [{address: "@old.example", to: "@shop.example"}]}}
