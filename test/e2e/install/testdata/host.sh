# Makes a mail host as "Set up by hand" in docs/install.md does, with a user ada who has no special rights.
say() { echo "$1: $2"; }
as() { user=$1; shift; setpriv --reuid="$user" --regid="$user" --clear-groups --reset-env "$@"; }
await() { # three minutes at most
	for _ in $(seq 900); do
		if "$@" >/dev/null 2>&1; then return; fi
		sleep 0.2
	done
	echo "waited in vain for: $*" >&2
	cat /run/*.log >&2
	return 1
}

ip link set lo up
hostname mail
echo '127.0.0.1 mail.example.test mail localhost' >/etc/hosts
dpkg -P postfix-ldap postfix-pcre postfix-sqlite >/dev/null 2>&1 # dpkg, unlike apt, does not remove what conflicts
dpkg -P --force-depends postroad-mta postroad postfix >/dev/null 2>&1
rm -rf /etc/postroad /var/lib/postroad /etc/mailname /etc/crontab /etc/cron.d/* /var/spool/cron/crontabs/* /run/crond.*
dpkg -i /packages/*.deb >/dev/null
id ada >/dev/null 2>&1 || useradd --create-home ada

cd "$(mktemp -d)"
cat >org.yaml <<END
- {kind: Organization, name: example, spec: {postmaster: bob@example.test}}
- {kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
- {kind: RoutingGroup, name: office}
- {kind: Server, name: mail, spec: {routingGroup: office, fqdn: mail.example.test}}
- {kind: VirtualServer, name: mx, spec: {server: mail}}
- {kind: SMTPConnector, name: nobody-there, spec: {routingGroup: office, addressSpaces: ["*"], smartHosts: ["[127.0.0.2]:9"]}}
- {kind: Recipient, name: ada, spec: {addresses: [ada@example.test], mailbox: {homeServer: mail}}}
- {kind: Recipient, name: bob, spec: {addresses: [bob@example.test], mailbox: {homeServer: mail}}}
END
{
	postroad ca init --organization example
	postroad ca issue --organization example --server mail
	postroad ca issue --organization example --server etcd --host 127.0.0.1
	postroad ca issue --organization example --admin bob
} >/dev/null
install -m 644 ca/ca.crt /etc/postroad/ca.crt
install -m 640 -g postroad ca/mail.crt /etc/postroad/node.crt
install -m 640 -g postroad ca/mail.key /etc/postroad/node.key
sed -i -e 's/^name: ""/name: mail/' -e 's/^organization: ""/organization: example/' \
	-e 's,endpoints: \[\],endpoints: [https://127.0.0.1:2379],' /etc/postroad/node.yaml
postroad etcd --data etcd --ca ca/ca.crt --cert ca/etcd.crt --key ca/etcd.key >/run/etcd.log 2>&1 &
await postroad import --file org.yaml --organization example --etcd https://127.0.0.1:2379 \
	--ca ca/ca.crt --cert ca/bob.crt --key ca/bob.key
cd /home/ada

start_node() { # as its unit does
	install -d -o postroad -g postroad -m 750 /run/postroad
	umask 077
	as postroad --inh-caps +net_bind_service --ambient-caps +net_bind_service \
		postroad node --config /etc/postroad/node.yaml >/run/node.log 2>&1 &
}

# received NAME says the message with the subject "by NAME" in bob's mailbox.
received() {
	mailbox=/var/lib/postroad/maildir/bob@example.test/new
	await grep -r "^Subject: .*by $1" $mailbox
	say "$1" "$(grep -rl "^Subject: .*by $1" $mailbox | xargs cat | base64 -w 0)"
}
