# An organisation on real hosts: three sites, a server in each, mail with the Internet.
# Change the names, and bring it in once:
#
#   postroad import --file hosts.yaml --organization example --etcd https://10.0.0.1:2379 ...
#
# Later changes: edit, look with `postroadctl diff -f hosts.yaml`, then `postroadctl apply`.
# `postroadctl explain KIND.FIELD` says what a field means and which default it has.

kind: Organization
name: example
spec:
  postmaster: alice@example.com      # reads what is sent to postmaster
  security: strict                   # no host alone can change the configuration, or delete mail on the others
  failedMail: {keep: true}           # mail that bounces can be sent again
---
# Which domains are ours. Strangers may send to known recipients in them only.
kind: RecipientPolicy
name: default
spec:
  domains:
    - domain: example.com

# ------------------------------------------------------------------------- sites
---
kind: RoutingGroup
name: paris
---
kind: RoutingGroup
name: berlin
---
kind: RoutingGroup
name: oslo

# ------------------------------------------------------------------------- hosts
# The other nodes reach a host by its fqdn: mail at port 25, link state at 691,
# administration at 6910. The name is that of its certificate.
---
kind: Server
name: paris-1
spec:
  routingGroup: paris
  fqdn: paris-1.example.com
---
kind: Server
name: berlin-1
spec:
  routingGroup: berlin
  fqdn: berlin-1.example.com
---
kind: Server
name: oslo-1
spec:
  routingGroup: oslo
  fqdn: oslo-1.example.com

# Port 25 of each host.
---
kind: VirtualServer
name: paris-1-smtp
spec:
  server: paris-1
---
kind: VirtualServer
name: berlin-1-smtp
spec:
  server: berlin-1
---
kind: VirtualServer
name: oslo-1-smtp
spec:
  server: oslo-1

# Port 587, where mail programs sign in. It needs a certificate that they trust; take the
# first # away from each line when it is there.
# ---
# kind: VirtualServer
# name: paris-1-submission
# spec:
#   server: paris-1
#   preset: submission
#   tls:
#     certificateFile: /etc/postroad/public.crt
#     keyFile: /etc/postroad/public.key
# ---
# kind: Account
# name: alice
# spec:
#   password: YOUR-RANDOM-PASSWORD   # from `openssl rand -base64 15`

# -------------------------------------------------------------- lines between them
# One way each. Mail from oslo to paris goes over berlin: 10 + 10 is less than 30.
---
kind: RoutingGroupConnector
name: paris-berlin
spec: {sourceGroup: paris, targetGroup: berlin, cost: 10}
---
kind: RoutingGroupConnector
name: berlin-paris
spec: {sourceGroup: berlin, targetGroup: paris, cost: 10}
---
kind: RoutingGroupConnector
name: berlin-oslo
spec: {sourceGroup: berlin, targetGroup: oslo, cost: 10}
---
kind: RoutingGroupConnector
name: oslo-berlin
spec: {sourceGroup: oslo, targetGroup: berlin, cost: 10}
---
kind: RoutingGroupConnector
name: paris-oslo
spec: {sourceGroup: paris, targetGroup: oslo, cost: 30}
---
kind: RoutingGroupConnector
name: oslo-paris
spec: {sourceGroup: oslo, targetGroup: paris, cost: 30}

# All other mail leaves from paris, to the hosts that DNS names. With a provider's host in
# between: smartHosts: [smtp.provider.example]
---
kind: SMTPConnector
name: internet
spec:
  routingGroup: paris
  addressSpaces: ["SMTP:*"]

# ------------------------------------------------------------------------ people
---
kind: Recipient
name: alice
spec:
  addresses: [alice@example.com]
  mailbox: {homeServer: paris-1}
---
kind: Recipient
name: olav
spec:
  addresses: [olav@example.com]
  mailbox: {homeServer: oslo-1}
---
kind: Recipient
name: everyone
spec:
  addresses: [everyone@example.com]
  group: {members: [alice, olav]}
