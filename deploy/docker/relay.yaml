# The relay of docs/containers.md. Put the provider's secret into provider.secret beside this file,
# and replace the example values. docs/quick-start.md leads to the settings for the other providers.
#
#   make image IMAGE=postroad
#   chgrp 6910 provider.secret && chmod 640 provider.secret
#   docker compose -f relay.yaml up -d
#   docker compose -f relay.yaml exec relay postroadctl status

services:
  relay:
    image: ${POSTROAD_IMAGE:-postroad}
    command: init
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    # A node finishes its transfers within 90 seconds.
    stop_grace_period: 100s
    # Docker does not rotate the log by default.
    logging: {driver: json-file, options: {max-size: 50m, max-file: "5"}}
    ports: ["25:25"]
    environment:
      POSTROAD_DOMAIN: example.com
      POSTROAD_HOSTNAME: relay.example.com
      POSTROAD_ADMIN: ada
      POSTROAD_RELAY_NETWORKS: 10.1.0.0/16
      POSTROAD_SENDER: devices@example.com
      POSTROAD_PROVIDER: gmail
      POSTROAD_PROVIDER_SECRET_FILE: /run/secrets/provider
    volumes: ["postroad:/var/lib/postroad"]
    secrets: [provider]

secrets:
  provider: {file: provider.secret}

volumes:
  postroad:
