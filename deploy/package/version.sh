#!/bin/sh
# Prints the version of a package for the version of the programs: version.sh VERSION.
# Both dpkg and rpm rank a tilde below the end of a version, so 1.2.0-dev comes before 1.2.0.
# A commit's hash has no order, so the time of the commit is put before it.
set -eu
case $1 in
v[0-9]*.* | [0-9]*.*) ;;
*)
	echo "version.sh: $1 is no version; give one such as 1.2.0 or 1.2.0-rc1" >&2
	exit 1
	;;
esac
time=$(TZ=UTC git show -s --date=format-local:%Y%m%d%H%M%S --format=%cd HEAD 2>/dev/null || echo 0)
echo "${1#v}" | sed -E -e 's/^([0-9.]+)-/\1~/' -e "s/\+/.$time./" | tr - .
