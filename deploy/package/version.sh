#!/bin/sh
# Prints the version of a package for the output of `git describe`: version.sh VERSION.
# Both dpkg and rpm rank a tilde below the end of a version, and a dot above it.
set -eu
case $1 in
v[0-9]* | [0-9]*.*)
	# The steps: changes without a commit, commits after the tag, and a pre-release.
	echo "${1#v}" | sed -E \
		-e '/-g[0-9a-f]+-dirty$/!s/-dirty$/.0.dirty/' \
		-e 's/-([0-9]+)-(g[0-9a-f]+(-dirty)?)$/.\1.\2/' \
		-e 's/^([0-9.]+)-/\1~/'
	;;
*) echo "0~$(git show -s --date=format:%Y%m%d%H%M%S --format=%cd HEAD 2>/dev/null || echo 0).$1" ;; # before the first tag
esac | tr - .
