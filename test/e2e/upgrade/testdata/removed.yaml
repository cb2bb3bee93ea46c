# A further server of the first start. It is removed, and another server keeps its history.
kind: Server
name: north-2
spec: {routingGroup: north, fqdn: north-2.example.test, smtpAddress: "127.66.0.4:2501", gossipAddress: "127.66.0.4:6901", adminAddress: "127.66.0.4:6951"}
---
kind: VirtualServer
name: north-2-smtp
spec:
  server: north-2
  bindings: ["127.66.0.4:2501"]
  relay: {networks: [127.0.0.0/8]}
