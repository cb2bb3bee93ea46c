# A whole organisation in one file: three sites, five servers, all on this machine.
#
#                 berlin-1  berlin-2
#                  +---- berlin ----+
#             10  /                  \  10
#                /                    \
#           paris -------- 30 -------- oslo
#      paris-1  paris-2               oslo-1
#         |
#      "internet" (SMTP connector to [127.0.0.1]:2599)
#
# Mail from Paris to Oslo goes over Berlin, because 10 + 10 is less than 30. Stop
# Berlin's servers and it takes the direct way within seconds.
#
#   make run                                   starts it
#   postroadctl apply -f three-sites.yaml      applies changes that you make here
#   postroadctl diff -f three-sites.yaml       shows them before
#
# Each document is one object: a kind, a name that is unique within the kind, and
# a spec. Objects refer to each other by name. A field that is left out has the
# default that `postroadctl explain KIND.FIELD` names.

kind: Organization
name: example
spec:
  postmaster: alice@example.test
  failedMail: {keep: true}           # mail that bounces can be sent again
  # How fast the death of a server is noticed. A real organisation leaves these
  # out (5s, 15s, 15s, 60s); here nobody wants to wait.
  linkState:
    keepalive: 300ms
    suspectAfter: 1500ms
    refuteWithin: 1s
    antiEntropy: 5s
---
# Which domains are ours: mail to unknown recipients in them is refused. A domain
# must not be the name of a server.
kind: RecipientPolicy
name: default
spec:
  domains:
    - domain: example.test

# ---------------------------------------------------------------- routing groups
# Servers of one group reach each other directly and always.
---
kind: RoutingGroup
name: paris
spec:
  description: Head office
---
kind: RoutingGroup
name: berlin
spec:
  description: Hub of the north
---
kind: RoutingGroup
name: oslo
spec:
  description: One server, no spare

# ----------------------------------------------------------------------- servers
# Each runs as a process of its own. The three addresses are where other nodes
# reach it: mail, gossip about the state of links, administration. Mailboxes are
# maildirs below the data folder, because localDelivery is left out.
---
kind: Server
name: paris-1
spec:
  routingGroup: paris
  fqdn: paris-1.example.test
  smtpAddress: 127.0.0.1:2501
  gossipAddress: 127.0.0.1:6901
  adminAddress: 127.0.0.1:6951
---
kind: Server
name: paris-2
spec:
  routingGroup: paris
  fqdn: paris-2.example.test
  smtpAddress: 127.0.0.1:2502
  gossipAddress: 127.0.0.1:6902
  adminAddress: 127.0.0.1:6952
---
kind: Server
name: berlin-1
spec:
  routingGroup: berlin
  fqdn: berlin-1.example.test
  smtpAddress: 127.0.0.1:2503
  gossipAddress: 127.0.0.1:6903
  adminAddress: 127.0.0.1:6953
---
kind: Server
name: berlin-2
spec:
  routingGroup: berlin
  fqdn: berlin-2.example.test
  smtpAddress: 127.0.0.1:2504
  gossipAddress: 127.0.0.1:6904
  adminAddress: 127.0.0.1:6954
---
kind: Server
name: oslo-1
spec:
  routingGroup: oslo
  fqdn: oslo-1.example.test
  smtpAddress: 127.0.0.1:2505
  gossipAddress: 127.0.0.1:6905
  adminAddress: 127.0.0.1:6955

# --------------------------------------------------------------- virtual servers
# One SMTP listener with its rules. Strangers may send to our recipients only;
# whoever logs in (see the accounts below) or is listed under relay.networks may
# send anywhere. These listeners are on loopback only, so they let swaks send as alice
# without a password. Leave refuseOwnDomains out on a real network.
---
kind: VirtualServer
name: paris-1-smtp
spec:
  server: paris-1
  bindings:
    - 127.0.0.1:2501
  senderPolicy: {refuseOwnDomains: false}
  limits:
    maxMessageSize: 50MiB
  # When a link has failed: the pauses before it is tried again, when the sender is
  # told of a delay, and when a message is given up. The defaults are 10m, 10m,
  # 10m, 15m, 12h and 48h.
  retry:
    first: 1s
    second: 2s
    third: 5s
    subsequent: 10s
    delayNotice: 5m
    expiration: 1h
---
kind: VirtualServer
name: paris-2-smtp
spec:
  server: paris-2
  bindings:
    - 127.0.0.1:2502
  senderPolicy: {refuseOwnDomains: false}
  limits:
    maxMessageSize: 50MiB
  retry:
    first: 1s
    second: 2s
    third: 5s
    subsequent: 10s
    delayNotice: 5m
    expiration: 1h
---
kind: VirtualServer
name: berlin-1-smtp
spec:
  server: berlin-1
  bindings:
    - 127.0.0.1:2503
  senderPolicy: {refuseOwnDomains: false}
  limits:
    maxMessageSize: 50MiB
  retry:
    first: 1s
    second: 2s
    third: 5s
    subsequent: 10s
    delayNotice: 5m
    expiration: 1h
---
kind: VirtualServer
name: berlin-2-smtp
spec:
  server: berlin-2
  bindings:
    - 127.0.0.1:2504
  senderPolicy: {refuseOwnDomains: false}
  limits:
    maxMessageSize: 50MiB
  retry:
    first: 1s
    second: 2s
    third: 5s
    subsequent: 10s
    delayNotice: 5m
    expiration: 1h
---
kind: VirtualServer
name: oslo-1-smtp
spec:
  server: oslo-1
  bindings:
    - 127.0.0.1:2505
  senderPolicy: {refuseOwnDomains: false}
  limits:
    maxMessageSize: 50MiB
  retry:
    first: 1s
    second: 2s
    third: 5s
    subsequent: 10s
    delayNotice: 5m
    expiration: 1h

# ------------------------------------------- connectors between the routing groups
# One-way edges of the map. The local bridgeheads send, the remote ones receive;
# while one of two works, the edge is up.
---
kind: RoutingGroupConnector
name: paris-berlin
spec:
  sourceGroup: paris
  targetGroup: berlin
  cost: 10
  localBridgeheads: [paris-1, paris-2]
  remoteBridgeheads: [berlin-1, berlin-2]
  # A failed connection is tried once more after 300ms before the link counts as
  # down; then it is probed every second, mail or no mail. Defaults: 3, 60s, 60s.
  detection:
    glitchRetries: 1
    glitchInterval: 300ms
    probeInterval: 1s
---
kind: RoutingGroupConnector
name: berlin-paris
spec:
  sourceGroup: berlin
  targetGroup: paris
  cost: 10
  localBridgeheads: [berlin-1, berlin-2]
  remoteBridgeheads: [paris-1, paris-2]
  detection:
    glitchRetries: 1
    glitchInterval: 300ms
    probeInterval: 1s
---
kind: RoutingGroupConnector
name: berlin-oslo
spec:
  sourceGroup: berlin
  targetGroup: oslo
  cost: 10
  localBridgeheads: [berlin-1, berlin-2]
  remoteBridgeheads: [oslo-1]
  detection:
    glitchRetries: 1
    glitchInterval: 300ms
    probeInterval: 1s
---
kind: RoutingGroupConnector
name: oslo-berlin
spec:
  sourceGroup: oslo
  targetGroup: berlin
  cost: 10
  localBridgeheads: [oslo-1]
  remoteBridgeheads: [berlin-1, berlin-2]
  detection:
    glitchRetries: 1
    glitchInterval: 300ms
    probeInterval: 1s
---
kind: RoutingGroupConnector
name: paris-oslo
spec:
  sourceGroup: paris
  targetGroup: oslo
  cost: 30
  localBridgeheads: [paris-1, paris-2]
  remoteBridgeheads: [oslo-1]
  detection:
    glitchRetries: 1
    glitchInterval: 300ms
    probeInterval: 1s
---
kind: RoutingGroupConnector
name: oslo-paris
spec:
  sourceGroup: oslo
  targetGroup: paris
  cost: 30
  localBridgeheads: [oslo-1]
  remoteBridgeheads: [paris-1, paris-2]
  detection:
    glitchRetries: 1
    glitchInterval: 300ms
    probeInterval: 1s

# --------------------------------------------------------------------- the outside
# Everything that is not ours leaves by Paris. The smart host stands for the
# provider. `postroad up --demo` answers on its port 2599, and keeps the mail in
# data/provider. If nothing listens there, the mail waits and is reported as
# undeliverable after an hour. An address space is TYPE:PATTERN;COST.
---
kind: SMTPConnector
name: internet
spec:
  routingGroup: paris
  localBridgeheads: [paris-1, paris-2]
  smartHosts:
    - "[127.0.0.1]:2599"
  addressSpaces:
    - SMTP:*;1
  detection:
    glitchRetries: 1
    glitchInterval: 300ms
    probeInterval: 1s

# --------------------------------------------------------------------- recipients
# Mailboxes. The first address is the primary one; an address belongs to one
# recipient.
---
kind: Recipient
name: alice
spec:
  addresses:
    - alice@example.test
    - alice.martin@example.test
  displayName: Alice Martin
  mailbox:
    homeServer: paris-1
---
kind: Recipient
name: antoine
spec:
  addresses:
    - antoine@example.test
  displayName: Antoine Petit
  mailbox:
    homeServer: paris-2
---
kind: Recipient
name: bruno
spec:
  addresses:
    - bruno@example.test
  displayName: Bruno Schmidt
  mailbox:
    homeServer: berlin-1
---
kind: Recipient
name: britta
spec:
  addresses:
    - britta@example.test
  displayName: Britta Krause
  mailbox:
    homeServer: berlin-2
---
kind: Recipient
name: olav
spec:
  addresses:
    - olav@example.test
  displayName: Olav Hansen
  mailbox:
    homeServer: oslo-1
---
kind: Recipient
name: oda
spec:
  addresses:
    - oda@example.test
  displayName: Oda Berg
  mailbox:
    homeServer: oslo-1

# Somebody outside who has an address of ours.
---
kind: Recipient
name: pat
spec:
  addresses:
    - pat@example.test
  displayName: Pat Partner
  contact:
    targetAddress: pat@partner.example

# Distribution groups. Members are names of recipients; groups may be members, and
# whoever is in two of them gets one copy.
---
kind: Recipient
name: leads
spec:
  addresses:
    - leads@example.test
  displayName: Heads of the sites
  group:
    members: [alice, bruno, olav]
---
kind: Recipient
name: everyone
spec:
  addresses:
    - everyone@example.test
  displayName: Everyone
  group:
    members: [leads, alice, antoine, bruno, britta, olav, oda]

# ----------------------------------------------------------------------- accounts
# Somebody who may log in, and send anywhere. The directory keeps keys made from
# the password, never the password itself. This password is public, and will do only
# because the demo listens on loopback. Make a real one with `openssl rand -base64 15`.
---
kind: Account
name: alice
spec:
  password: demo-password
  sendAs:
    - alice@example.test
    - alice.martin@example.test
