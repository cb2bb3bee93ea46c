#!/bin/sh
# Packs the programs that `make build` or `make release` has built:
#
#   build.sh VERSION FOLDER FORMAT...
#
# The formats are deb, rpm and tar. PROGRAMS is the folder with the programs and ARCH their
# architecture, if they are not those in bin. COMPRESSION=none saves time in tests. The same commit
# gives the same bytes, because every date is that of the commit.
set -eu
umask 022
mkdir -p "$2"
VERSION=$1 out=$(cd "$2" && pwd)
shift 2
cd "$(dirname "$0")/../.."
root=$PWD
VERSION=$(deploy/package/version.sh "$VERSION")
: "${PROGRAMS:=bin}" "${ARCH:=$(go env GOARCH)}" "${SOURCE_DATE_EPOCH:=$(git show -s --format=%ct HEAD 2>/dev/null || echo 0)}"
export VERSION ARCH SOURCE_DATE_EPOCH

# nfpm reads its files from this folder.
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
install -t "$stage" "$PROGRAMS/postroad" "$PROGRAMS/postroadctl"
install -m 644 -t "$stage" node/inbound/httpd/openapi.yaml
ln -s "$root/deploy" "$stage/deploy"
deploy/package/manual.sh "$stage/doc"
install -m 644 deploy/debian/copyright "$stage/doc"
mkdir "$stage/bash" "$stage/zsh" "$stage/fish" "$stage/man"
mkdir "$stage/schema"
bin/postroadctl schema >"$stage/schema/objects.json"
bin/postroadctl schema node >"$stage/schema/node.json"
for program in postroad postroadctl; do
	bin/$program completion bash >"$stage/bash/$program"
	bin/$program completion zsh >"$stage/zsh/_$program"
	bin/$program completion fish >"$stage/fish/$program.fish"
done
if [ -d bin/man ]; then # `make man` writes the pages
	install -m 644 -t "$stage/man" bin/man/*
	gzip -9n "$stage"/man/*
fi
find "$stage" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +

cd "$stage"
compression="s/compression: xz/compression: ${COMPRESSION:-xz}/"
[ "${COMPRESSION:-}" != none ] || compression="$compression; s/compression: zstd/compression: gzip:0/"
pack() { # CONFIGURATION FORMAT FILE
	sed "$compression" "deploy/package/$1" | "$root/bin/tools/nfpm" package -f - -p "$2" -t "$out/$3"
}
for format; do
	case $format in
	deb)
		pack postroad.yaml deb "postroad_${VERSION}_$ARCH.deb"
		pack postroad-mta.yaml deb "postroad-mta_${VERSION}_all.deb"
		;;
	rpm) pack postroad.yaml rpm "" ;; # nfpm knows RPM's names of the architectures
	tar)
		name=postroad_${VERSION}_linux_$ARCH
		install -m 644 -t . "$root/LICENSE" deploy/systemd/*.service deploy/debian/node.yaml
		tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --transform "flags=r;s,^,$name/," \
			-cf - postroad postroadctl LICENSE postroad.service postroad-etcd.service postroad-local.service node.yaml doc | gzip -9n >"$out/$name.tar.gz"
		;;
	*) echo "build.sh: the format $format is none of deb, rpm and tar" >&2 && exit 2 ;;
	esac
done
