# Three sites on one machine, each with a node and a member of etcd. paris-1 accepts mail for
# ada@example.test at 127.0.0.1:2525. The domain is made up, so `doctor` reports missing DNS records.
#
#   make image IMAGE=postroad
#   docker compose up -d
#   docker compose exec paris-1 postroadctl node list    # repeat until it shows three nodes
#   docker compose exec paris-1 postroadctl probe

x-container: &container
  image: ${POSTROAD_IMAGE:-postroad}
  read_only: true
  cap_drop: [ALL]

x-host: &host
  <<: *container
  restart: unless-stopped
  # A node finishes its transfers within 90 seconds.
  stop_grace_period: 100s
  # Docker does not rotate the log by default.
  logging: {driver: json-file, options: {max-size: 50m, max-file: "5"}}
  sysctls: {net.ipv4.ip_unprivileged_port_start: 25}

# The administrator's commands use the context that `init` has left on the first host.
x-administrator: &administrator
  <<: *container
  entrypoint: [postroadctl]

services:
  paris-1:
    <<: *host
    command: init
    environment:
      POSTROAD_DOMAIN: example.test
      POSTROAD_HOSTNAME: paris-1.example.test
      POSTROAD_GROUP: paris
      POSTROAD_ADMIN: ada
    networks: {default: {aliases: [paris-1.example.test]}}
    ports: ["127.0.0.1:2525:25"]
    volumes: ["./paris:/etc/postroad:ro", "paris:/var/lib/postroad"]

  # With a token file that exists, `node add` does nothing, so a later `up` changes nothing.
  add-berlin-1:
    <<: *administrator
    command: node add berlin-1 --group berlin --connect paris --etcd --token-file /run/postroad/token
    volumes: ["paris:/var/lib/postroad:ro", "berlin-join:/run/postroad"]
    depends_on: {paris-1: {condition: service_healthy}}

  berlin-1:
    <<: *host
    command: join
    environment: {POSTROAD_TOKEN_FILE: /token/token}
    networks: {default: {aliases: [berlin-1.example.test]}}
    volumes: ["berlin:/var/lib/postroad", "berlin-join:/token:ro"]
    depends_on: {add-berlin-1: {condition: service_completed_successfully}}

  add-oslo-1:
    <<: *administrator
    command: node add oslo-1 --group oslo --connect berlin --etcd --token-file /run/postroad/token
    volumes: ["paris:/var/lib/postroad:ro", "oslo-join:/run/postroad"]
    depends_on: {add-berlin-1: {condition: service_completed_successfully}}

  oslo-1:
    <<: *host
    command: join
    environment: {POSTROAD_TOKEN_FILE: /token/token}
    networks: {default: {aliases: [oslo-1.example.test]}}
    volumes: ["oslo:/var/lib/postroad", "oslo-join:/token:ro"]
    depends_on: {add-oslo-1: {condition: service_completed_successfully}}

volumes:
  paris:
  berlin:
  berlin-join:
  oslo:
  oslo-join:
