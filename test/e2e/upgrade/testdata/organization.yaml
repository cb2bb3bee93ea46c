# The organisation of the folders: three servers, on loopback addresses that nothing else
# uses. folder_test.go has the host outside; at port 2526 nobody listens.
kind: Organization
name: example
spec:
  postmaster: alice@example.test
  distrustOwnAddress: true
  forwarding: true
  security: "off"
  failedMail: {keep: false} # so that the refused bounce goes to badmail
---
kind: RecipientPolicy
name: default
spec:
  domains:
    - domain: example.test
---
kind: RoutingGroup
name: north
---
kind: RoutingGroup
name: south
spec:
  secondCopy: {mode: prefer}
---
kind: Server
name: north-1
spec: {routingGroup: north, fqdn: north-1.example.test, smtpAddress: "127.66.0.1:2501", gossipAddress: "127.66.0.1:6901", adminAddress: "127.66.0.1:6951"}
---
kind: Server
name: south-1
spec: {routingGroup: south, fqdn: south-1.example.test, smtpAddress: "127.66.0.2:2501", gossipAddress: "127.66.0.2:6901", adminAddress: "127.66.0.2:6951"}
---
kind: Server
name: south-2
spec: {routingGroup: south, fqdn: south-2.example.test, smtpAddress: "127.66.0.3:2501", gossipAddress: "127.66.0.3:6901", adminAddress: "127.66.0.3:6951"}
---
# The mail of the folder gets older for ever, and must not be given up.
kind: VirtualServer
name: north-1-smtp
spec:
  server: north-1
  bindings: ["127.66.0.1:2501"]
  completeAddresses: true
  tls: {hiddenFrom: [192.0.2.7]}
  rateLimits: [{per: client, messages: 1, action: hold, only: [127.66.0.21]}]
  relay: {networks: [127.0.0.0/8]}
  retry: {first: 1s, second: 700000h, third: 700000h, subsequent: 700000h, delayNotice: 800000h, expiration: 876000h}
---
kind: VirtualServer
name: south-1-smtp
spec:
  server: south-1
  bindings: ["127.66.0.2:2501"]
  relay: {networks: [127.0.0.0/8]}
  retry: {first: 1s, second: 700000h, third: 700000h, subsequent: 700000h, delayNotice: 800000h, expiration: 876000h}
---
kind: VirtualServer
name: south-2-smtp
spec:
  server: south-2
  bindings: ["127.66.0.3:2501"]
  senderPolicy: {refuseOwnDomains: false}
  outbound: {mtaSts: false}
  retry: {first: 1s, second: 700000h, third: 700000h, subsequent: 700000h, delayNotice: 800000h, expiration: 876000h}
---
kind: RoutingGroupConnector
name: north-south
spec: {sourceGroup: north, targetGroup: south, cost: 10, localBridgeheads: [north-1], remoteBridgeheads: [south-1]}
---
kind: RoutingGroupConnector
name: south-north
spec: {sourceGroup: south, targetGroup: north, cost: 10, localBridgeheads: [south-1], remoteBridgeheads: [north-1]}
---
kind: SMTPConnector
name: internet
spec:
  routingGroup: north
  localBridgeheads: [north-1]
  smartHosts: ["[127.66.0.9]:2525"]
  addressSpaces: ["SMTP:*;1"]
  restrictions: {maxMessageSize: 5000000}
  reserveQuota: true
---
kind: SMTPConnector
name: closed
spec:
  routingGroup: north
  localBridgeheads: [north-1]
  smartHosts: ["[127.66.0.9]:2526"]
  addressSpaces: ["SMTP:closed.test;1"]
  senderPolicy: {allow: ["@example.test"], replaceWith: devices@example.test, reportsTo: alice@example.test}
  detection: {glitchRetries: 1, glitchInterval: 100ms, probeInterval: 1000h}
---
kind: SMTPConnector
name: slow
spec:
  routingGroup: south
  localBridgeheads: [south-1]
  smartHosts: ["[127.66.0.9]:2525"]
  addressSpaces: ["SMTP:slow.test;1"]
---
kind: SMTPConnector
name: partner
spec:
  routingGroup: north
  smartHosts: ["[127.66.0.9]:2525"]
  addressSpaces: ["SMTP:secure.test;1"]
  tls: required
---
kind: SMTPConnector
name: optional
spec:
  routingGroup: north
  smartHosts: ["[127.66.0.9]:2525"]
  addressSpaces: ["SMTP:optional.test;1"]
  tls: required
  disabled: true
  fallback: less-specific
---
kind: Recipient
name: alice
spec:
  addresses: [alice@example.test, alice.martin@example.test]
  displayName: Alice Martin
  mailbox: {homeServer: north-1}
---
kind: Recipient
name: bruno
spec:
  addresses: [bruno@example.test]
  displayName: Bruno Schmidt
  mailbox: {homeServer: south-1}
---
kind: Recipient
name: pat
spec:
  addresses: [pat@example.test]
  contact: {targetAddress: pat@partner.test}
---
kind: Recipient
name: everyone
spec:
  addresses: [everyone@example.test]
  group: {members: [alice, bruno]}
---
kind: MailRule
name: audit
spec: {match: recipient = ruled@outside.test, action: hold, reason: audit}
---
# The connector does not serve the recipients of these two rules, so their mail waits.
kind: MailRule
name: protect
spec: {match: recipient = secret@outside.test, action: require, connectors: [partner], tls: verified}
---
kind: MailRule
name: steer
spec: {match: recipient = steered@outside.test, action: redirect, to: "connector:partner"}
---
kind: Device
name: scanner
spec: {addresses: [127.66.0.20]}
---
kind: Account
name: alice
spec:
  password: demo-password
  sendAs: [alice@example.test]
