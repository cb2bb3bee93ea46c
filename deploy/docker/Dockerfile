# The static programs and their licences; `make image` builds it
# from the folder bin/image. docs/containers.md says how to
# run it, and what has to be mounted. For `make release`,
# deploy/package/image follows this file without Docker.
FROM scratch
COPY postroad postroadctl /usr/bin/
COPY LICENSE THIRD-PARTY-NOTICES /usr/share/licenses/postroad/
# For hosts that are checked against the system's roots (TLS_POLICY_VERIFIED).
COPY ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
# A new volume gets the owner of the folder that it covers.
COPY --chown=6910:6910 empty /etc/postroad
COPY --chown=6910:6910 empty /var/lib/postroad
COPY --chown=6910:6910 empty /var/lib/postroad-etcd
COPY --chown=6910:6910 empty /run/postroad
# There is no systemd and no home folder here, and the data folder may be the only volume.
ENV POSTROAD_CONTAINER=true POSTROAD_FOREGROUND=true
# A number, so that it needs no /etc/passwd; the data folder belongs to it.
USER 6910:6910
# SMTP, submission, link state, etcd, admin API, metrics.
EXPOSE 25 587 691 2379 2380 6910 9691 9692
HEALTHCHECK --interval=10s --timeout=10s --start-period=2m CMD ["/usr/bin/postroad", "health"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/bin/postroad"]
CMD ["node", "--config", "/etc/postroad/node.yaml"]
