#!/bin/sh
# Checks what `make release` has built, and that another checkout builds the same bytes:
#
#   check.sh VERSION FOLDER
#
# It needs Debian's rpm and qemu-user.
set -eu
version=$1 release=$(cd "$2" && pwd)
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

(cd "$release" && sha256sum --check --quiet SHA256SUMS)
rpm --checksig "$release"/*.rpm
for pair in amd64:x86_64 arm64:aarch64; do
	arch=${pair%:*} machine=${pair#*:}
	mkdir "$work/$arch"
	tar -xzf "$release"/postroad_*_linux_"$arch".tar.gz -C "$work/$arch" --strip-components 1
	image=$(echo "$release"/postroad-image_*_"$arch".tar)
	layer=$(tar -xOf "$image" manifest.json | sed 's/.*"Layers":\["\([^"]*\)".*/\1/')
	for program in postroad postroadctl; do
		tar -xOf "$image" "$layer" | tar -xzO usr/bin/$program | cmp - "$work/$arch/$program"
		"qemu-$machine" "$work/$arch/$program" --version | grep -F "$version"
		sum=$(sha256sum <"$work/$arch/$program" | cut -d' ' -f1)
		dpkg-deb --fsys-tarfile "$release"/postroad_*_"$arch".deb | tar -xO ./usr/bin/$program | cmp - "$work/$arch/$program"
		rpm --query --package --dump "$release"/postroad-*."$machine".rpm | grep -q "^/usr/bin/$program .* $sum "
	done
done
bin/tools/helm show chart "$release"/postroad-*.tgz | grep -Fx "appVersion: ${version#v}"

git clone --quiet . "$work/clone"
cp -RL bin/tools "$work/tools" && mkdir "$work/clone/bin" && mv "$work/tools" "$work/clone/bin"
# With the -O of an outer make, this one would wait for a lock on /dev/null, which any process may hold.
(umask 077 && make --output-sync=none -C "$work/clone" release VERSION="$version" >/dev/null)
diff "$release/SHA256SUMS" "$work/clone/bin/release/SHA256SUMS"
echo "the release is whole, runs on both architectures and is reproducible"
