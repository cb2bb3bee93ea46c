# The host's own sendmail is a package of its own, so that a node can live beside another MTA.
name: postroad-mta
version: ${VERSION}
version_schema: none
arch: all
maintainer: The Postroad authors <postroad@localhost>
license: Apache-2.0
section: mail
priority: optional
depends: ["postroad (= ${VERSION})"]
provides: [mail-transport-agent]
# Apt removes conflicting packages in this order. The packages for Postfix's tables come first,
# because their removal fails once Postfix is gone.
conflicts: [postfix-cdb, postfix-ldap, postfix-lmdb, postfix-mongodb, postfix-mysql, postfix-pcre, postfix-pgsql, postfix-sqlite, mail-transport-agent]
replaces: [mail-transport-agent]
description: |
  sendmail, mailq and newaliases by way of a Postroad node
  cron and other programs of the host hand their mail to /usr/sbin/sendmail. With
  this package it goes to the node of the package postroad.
contents:
  - {type: symlink, src: /usr/bin/postroad, dst: /usr/sbin/sendmail}
  - {type: symlink, src: /usr/bin/postroad, dst: /usr/bin/mailq}
  - {type: symlink, src: /usr/bin/postroad, dst: /usr/bin/newaliases}
  - {type: symlink, src: ../sbin/sendmail, dst: /usr/lib/sendmail}
  - {type: symlink, src: postroad, dst: /usr/share/doc/postroad-mta}
