#!/bin/sh
# Checks what `make release` has built, and that another checkout builds the same bytes:
#
#   check.sh VERSION FOLDER
#
# It needs Debian's binutils, jq, rpm and qemu-user.
set -eu
version=$1 release=$(cd "$2" && pwd)
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() { echo "check.sh: $1" >&2 && exit 1; }
sum() { sha256sum <"$1" | cut -d' ' -f1; }

# These print a sorted line "PATH VERSION" for each module.
linked() { # PROGRAM...
	go version -m "$@" | awk '$1 == "dep" { print $2, $3 } /^[^\t]/ { print "std", $NF }' | sort -u
}
in_notices() { sed -n 's/^Module: //p' "$1" | sort; }
# Only a module with a licence is printed.
in_sbom() { jq -r '.components[] | select(.licenses) | "\(.name) \(.version)"' "$1" | sort; }

has_symbols() { readelf --section-headers --wide "$1" | grep -qE ' \.(symtab|z?debug_)'; }
# This prints the stack trace of a command that waits for the file in its last argument.
trace() { # COMMAND...
	rm -f "$work/pipe" && mkfifo "$work/pipe"
	"$@" "$work/pipe" 2>&1 &
	# The pipe opens only when the command reads it, and stays open until the command has ended.
	timeout 60 sh -c 'exec 3>"$1" && kill -QUIT "$2" && tail --pid "$2" -f /dev/null' sh "$work/pipe" $! &
	wait
}

command -v readelf >/dev/null || fail "readelf is missing; install binutils"
(cd "$release" && sha256sum --check --quiet SHA256SUMS)
rpm --checksig "$release"/*.rpm
for pair in amd64:x86_64 arm64:aarch64; do
	arch=${pair%:*} machine=${pair#*:}
	mkdir "$work/$arch"
	tar -xzf "$release"/postroad_*_linux_"$arch".tar.gz -C "$work/$arch" --strip-components 1
	image=$(echo "$release"/postroad-image_*_"$arch".tar)
	layer=$(tar -xOf "$image" manifest.json | sed 's/.*"Layers":\["\([^"]*\)".*/\1/')
	dpkg-deb --extract "$release"/postroad_*_"$arch".deb "$work/deb-$arch"
	for path in usr/bin/postroad usr/bin/postroadctl usr/share/licenses/postroad/LICENSE usr/share/licenses/postroad/THIRD-PARTY-NOTICES; do
		file=$work/$arch/${path##*/}
		tar -xOf "$image" "$layer" | tar -xzO $path | cmp - "$file"
		cmp "$work/deb-$arch/$path" "$file"
		rpm --query --package --dump "$release"/postroad-*."$machine".rpm | grep -q "^/$path .* $(sum "$file") " ||
			fail "the RPM package for $arch lacks the archive's /$path"
	done
	cmp LICENSE "$work/$arch/LICENSE"
	linked "$work/$arch/postroad" "$work/$arch/postroadctl" >"$work/linked"
	in_notices "$work/$arch/THIRD-PARTY-NOTICES" | diff "$work/linked" - || fail "the notices for $arch do not match the programs"
	for program in postroad postroadctl; do
		"qemu-$machine" "$work/$arch/$program" --version | grep -F "$version"
		! has_symbols "$work/$arch/$program" || fail "$program for $arch has symbols or debug data"
		sbom=${program}_${version#v}_$arch.cdx.json
		grep -qF "  $sbom" "$release/SHA256SUMS" || fail "SHA256SUMS lacks $sbom"
		linked "$work/$arch/$program" >"$work/linked"
		in_sbom "$release/$sbom" | diff "$work/linked" - || fail "$sbom does not have the program's modules"
		grep -qF "$(sum "$work/$arch/$program")" "$release/$sbom" || fail "$sbom does not have the program's hash"
		[ "$(jq -r .metadata.component.version "$release/$sbom")" = "v${version#v}" ] || fail "$sbom names another version"
	done
	trace "qemu-$machine" "$work/$arch/postroad" node --config >"$work/trace"
	grep -q '^main\.main()' "$work/trace" || fail "a stack trace of postroad for $arch names no functions: $(head "$work/trace")"
done
bin/tools/helm show chart "$release"/postroad-*.tgz | grep -Fx "appVersion: ${version#v}"

git clone --quiet . "$work/clone"
cp -RL bin/tools "$work/tools" && mkdir "$work/clone/bin" && mv "$work/tools" "$work/clone/bin"
# With the -O of an outer make, this one would wait for a lock on /dev/null, which any process may hold.
(umask 077 && make --output-sync=none -C "$work/clone" release VERSION="$version" >/dev/null)
diff "$release/SHA256SUMS" "$work/clone/bin/release/SHA256SUMS"
echo "the release is whole and stripped, has its notices, runs on both architectures and is reproducible"
