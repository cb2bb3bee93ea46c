# The Debian and RPM package, for nfpm. build.sh lays out the files that are named here.
name: postroad
version: ${VERSION}
version_schema: none
arch: ${ARCH}
maintainer: The Postroad authors <postroad@localhost>
license: LICENCES # build.sh takes them from the notices
section: mail
priority: optional
recommends: [ca-certificates]
description: |
  node of a cluster of mail transports
  An organisation has several sites and hosts; every host runs one node. Nodes
  know the state of every link, mail takes the cheapest path that works, and any
  node can say why.

  The package starts nothing. Run "postroad init" on the first host and
  "postroad join" on each further one: see /usr/share/doc/postroad/install.md.
umask: 0o022
contents:
  - {src: postroad, dst: /usr/bin/postroad}
  - {src: postroadctl, dst: /usr/bin/postroadctl}
  - {src: deploy/package/host-state.sh, dst: /usr/libexec/postroad-host-state, file_info: {mode: 0o755}}
  - {src: deploy/systemd/*.service, dst: /usr/lib/systemd/system/, file_info: {mode: 0o644}}
  - {src: deploy/monitoring/alerts.yml, dst: /usr/share/postroad/prometheus/, file_info: {mode: 0o644}}
  - {src: deploy/monitoring/grafana/*.json, dst: /usr/share/postroad/grafana/, file_info: {mode: 0o644}}
  - {src: openapi.yaml, dst: /usr/share/postroad/api/, file_info: {mode: 0o644}}
  - {src: schema/*, dst: /usr/share/postroad/schema/, file_info: {mode: 0o644}}
  - {src: doc, dst: /usr/share/doc/postroad, type: tree}
  - {src: man, dst: /usr/share/man/man8, type: tree}
  - {src: bash/*, dst: /usr/share/bash-completion/completions/}
  - {src: fish/*, dst: /usr/share/fish/vendor_completions.d/}

  # Small systems drop /usr/share/doc when they install a package, so the licences lie elsewhere.
  - {packager: deb, src: LICENSE, dst: /usr/share/licenses/postroad/}
  - {packager: deb, src: THIRD-PARTY-NOTICES, dst: /usr/share/licenses/postroad/}
  - {packager: rpm, dst: /usr/share/licenses/postroad, type: dir, file_info: {mode: 0o755}}
  - {packager: rpm, src: LICENSE, dst: /usr/share/licenses/postroad/LICENSE, type: license}
  - {packager: rpm, src: THIRD-PARTY-NOTICES, dst: /usr/share/licenses/postroad/THIRD-PARTY-NOTICES, type: license}

  # dpkg unpacks before the group exists, so postinst sets the owners.
  - {packager: deb, src: zsh/*, dst: /usr/share/zsh/vendor-completions/}
  - {packager: deb, src: deploy/debian/node.yaml, dst: /etc/postroad/node.yaml, type: config, file_info: {mode: 0o640}}

  - {packager: rpm, src: zsh/*, dst: /usr/share/zsh/site-functions/}
  - {packager: rpm, dst: /etc/postroad, type: dir, file_info: {group: postroad, mode: 0o750}}
  - {packager: rpm, src: deploy/debian/node.yaml, dst: /etc/postroad/node.yaml, type: config|noreplace, file_info: {group: postroad, mode: 0o640}}
overrides:
  deb:
    depends: [adduser]
    scripts: {postinstall: deploy/debian/postinst, preremove: deploy/debian/prerm, postremove: deploy/debian/postrm}
  rpm:
    depends: [/usr/sbin/useradd]
    scripts: {preinstall: deploy/rpm/pre, postinstall: deploy/rpm/post, preremove: deploy/rpm/preun, postremove: deploy/rpm/postun}
deb:
  compression: xz
rpm:
  compression: zstd
  buildhost: localhost
