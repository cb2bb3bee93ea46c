#!/bin/sh
# The scripts of the Debian and RPM packages call this one, so that a host survives the removal of the package:
#
#   postroad-host-state save      before the removal
#   postroad-host-state restore   after each installation
set -eu
etc=/etc/postroad
units="postroad-etcd.service postroad.service postroad-local.service"
# Each line of this file is a verb of systemctl and a unit. A purge deletes the file.
states=$etc/services.saved

has_systemd() { [ -d /run/systemd/system ]; }
# The package's own node.yaml has no name.
is_template() { grep -qs '^name: ""' $etc/node.yaml; }

save() {
	has_systemd || return 0
	for unit in $units; do
		if [ "$(systemctl is-enabled "$unit")" = enabled ]; then echo "enable $unit" >>$states; fi
		case $(systemctl is-active "$unit") in active | activating | reloading) echo "start $unit" >>$states ;; esac
	done
	systemctl disable --quiet --now $units
	if [ -e $states ]; then
		echo "postroad: the services are stopped. They come back if you install the package again, unless you purge it."
	fi
}

# Without node.yaml, the keys and the mail that a removal has kept would be of no use.
restore_config() {
	for copy in $etc/node.yaml.saved $etc/node.yaml.rpmsave; do
		if [ -f "$copy" ] && is_template; then
			mv "$copy" $etc/node.yaml
			echo "postroad: $etc/node.yaml is restored from $copy."
		fi
	done
	if [ -e $etc/node.yaml ]; then rm -f $etc/node.yaml.saved; fi
}

restore_services() {
	for unit in $units; do
		for verb in enable start; do
			if grep -qxF "$verb $unit" $states; then
				echo "postroad: systemctl $verb $unit, as before the removal."
				systemctl "$verb" --quiet --no-block "$unit" || true # a masked unit must not fail the installation
			fi
		done
	done
	rm $states
}

advise() {
	if is_template && [ -e $etc/setup.json ]; then
		echo "This host was set up before, and has lost its node.yaml. Run 'postroad init' if it was the first host, and else 'postroad join'."
	elif is_template; then
		[ -e $etc/node.crt ] || echo "To set this host up, run 'postroad init', or 'postroad join TOKEN' for an existing organisation."
	elif [ -e $etc/node.yaml ] && has_systemd &&
		! systemctl is-enabled --quiet postroad.service && ! systemctl is-active --quiet postroad.service; then
		units=postroad.service
		[ ! -e $etc/etcd.env ] || units="postroad-etcd.service $units"
		echo "This host is set up, but its services are off. To start them, run 'systemctl enable --now $units'."
	fi
}

case ${1:-} in
save) save ;;
restore)
	restore_config
	if [ -e $states ] && has_systemd; then restore_services; else advise; fi
	;;
*) echo "usage: $0 save|restore" >&2 && exit 2 ;;
esac
