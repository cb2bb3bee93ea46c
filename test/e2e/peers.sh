#!/bin/sh
# Installs the programs that the end-to-end tests talk to, from Debian's
# packages. It does nothing when they are there, and fails saying what is missing
# when it cannot install them.
#
# Debian allows one mail transport agent a machine. Postfix is installed; Exim and
# OpenSMTPD are only unpacked, below bin/peers, and the libraries that they need
# installed. They run in private roots (test/e2e/harness/root.go), which need no
# more than root's right to mount.
set -eu
cd "$(dirname "$0")/../.."

# Prometheus is unpacked too: the tests need only its two programs, not its service or web pages.
unpacked="exim4-daemon-light opensmtpd prometheus"
# PHPMailer is a client that verifies certificates. PHP loads it from any folder.
unpacked="$unpacked libphp-phpmailer"
# swaks speaks TLS only with Net::SSLeay.
# Postfix authenticates itself with the mechanisms of libsasl2-modules.
installed="postfix libsasl2-modules dovecot-lmtpd swaks libnet-ssleay-perl msmtp fetchmail curl jq openssl python3 procps iproute2 systemd adduser"
# Programs that call sendmail.
installed="$installed cron mutt bsd-mailx php-cli libmime-lite-perl git-email logwatch"
# Nagios's check_mailq, which calls mailq with sudo.
installed="$installed monitoring-plugins-standard sudo"
# Directories of people. Without samba-vfs-modules a domain cannot be provisioned.
installed="$installed slapd samba samba-ad-provision samba-dsdb-modules samba-vfs-modules python3-samba winbind ldb-tools"
# Clients that sign in to a Windows domain.
installed="$installed krb5-user python3-gssapi gss-ntlmssp"
# Filters, and who signs and verifies mail and zones.
installed="$installed amavisd-new rspamd opendkim opendkim-tools clamav-milter clamav-daemon python3-dkim python3-nacl bind9 bind9-utils unbound"
# Policy services.
installed="$installed postgrey postfix-policyd-spf-python"
# The comparison with Postfix needs its users' delivery program, its passwords and its tables.
installed="$installed procmail sasl2-bin postfix-ldap postfix-pcre postfix-mta-sts-resolver postfix-sqlite sqlite3"
# An HTTP proxy, for mail to Microsoft Graph.
installed="$installed tinyproxy-bin"
# Backups are encrypted in its format.
installed="$installed age"
# Unpacked rich text is compared with its files.
installed="$installed tnef"
# The browser for the web console, and the tool that gives it a client certificate.
installed="$installed chromium chromium-headless-shell libnss3-tools"
# Power cuts need a real file system.
installed="$installed e2fsprogs mount"
# The manual's website is built with them.
site="mkdocs mkdocs-material python3-cmarkgfm"
installed="$installed $site"
# It runs the playbook of the manual.
installed="$installed ansible-core"
# The RPM package is installed with it. The arguments name further packages.
installed="$installed rpm $*"
# With --site, only the packages for `make site` are installed.
if [ "${1:-}" = --site ]; then
	installed=$site
	unpacked=
fi

missing() { # PACKAGE...: those of them that are not installed
	for package in "$@"; do
		dpkg-query -W -f '${db:Status-Status}\n' "$package" 2>/dev/null | grep -qx installed || printf ' %s' "$package"
	done
}
# shellcheck disable=SC2086
need=$(missing $installed)
absent=""
for package in $unpacked; do
	[ -d bin/peers/"$package" ] || absent="$absent $package"
done
[ -n "$need$absent" ] || exit 0

if [ "$(id -u)" != 0 ]; then
	echo "these Debian packages are missing:$need$absent; run test/e2e/peers.sh${*:+ $*} as root. The end-to-end tests need root too." >&2
	exit 1
fi
export DEBIAN_FRONTEND=noninteractive
# The packages' own services stay stopped: the tests start peers of their own,
# with folders and ports of their own.
policy=/usr/sbin/policy-rc.d
download=
cleanup() { [ -z "$download" ] || rm -rf "$download"; [ -z "${made:-}" ] || rm -f "$policy"; }
trap cleanup EXIT
if [ ! -e $policy ]; then
	printf '#!/bin/sh\nexit 101\n' >$policy
	chmod +x $policy
	made=yes
fi
echo "installing$need$absent" >&2
apt-get update -q >/dev/null
for package in $absent; do
	libraries=$(apt-cache depends --no-recommends "$package" | awk '$1 == "Depends:" && $2 ~ /^lib/ && $2 !~ /^libjs-/ {print $2}')
	# shellcheck disable=SC2086
	need="$need$(missing $libraries)"
done
if [ -n "$need" ]; then
	# shellcheck disable=SC2086
	apt-get install -q -y --no-install-recommends $need >/dev/null
fi
for package in $absent; do
	download=$(mktemp -d)
	chmod 755 "$download"
	(cd "$download" && apt-get download -q "$package" >/dev/null 2>&1) || { echo "cannot download $package" >&2; exit 1; }
	mkdir -p bin/peers
	dpkg-deb -x "$download"/*.deb "$download"/tree
	mv "$download"/tree bin/peers/"$package" # whole or not at all
	rm -rf "$download"
	download=
done
