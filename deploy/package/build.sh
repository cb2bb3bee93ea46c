#!/bin/sh
# Packs the programs that `make build` or `make release` has built:
#
#   build.sh VERSION FOLDER FORMAT...
#
# The formats are deb, rpm, tar, image, sbom and chart. PROGRAMS is the folder with the programs and ARCH their
# architecture, if they are not those in bin. ROOTS is the file with the image's CA certificates.
# COMPRESSION=none saves time in tests. The same commit gives the same bytes, because every date is
# that of the commit.
set -eu
umask 022
mkdir -p "$2"
VERSION=$1 out=$(cd "$2" && pwd)
shift 2
cd "$(dirname "$0")/../.."
root=$PWD
semver=${VERSION#v} # for the chart, the image and the SBOM
VERSION=$(deploy/package/version.sh "$VERSION")
: "${PROGRAMS:=bin}" "${ARCH:=$(go env GOARCH)}" "${SOURCE_DATE_EPOCH:=$(git show -s --format=%ct HEAD 2>/dev/null || echo 0)}"
export VERSION ARCH SOURCE_DATE_EPOCH

# nfpm reads its files from this folder.
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
install -t "$stage" "$PROGRAMS/postroad" "$PROGRAMS/postroadctl"
install -m 644 -t "$stage" node/inbound/httpd/openapi.yaml
install -m 644 -t "$stage" LICENSE
bin/tools/notices text "$stage/postroad" "$stage/postroadctl" >"$stage/THIRD-PARTY-NOTICES"
licences=$(sed -n 's/^All licences: //p' "$stage/THIRD-PARTY-NOTICES")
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
	sed -e "$compression" -e "s/LICENCES/$licences/" "deploy/package/$1" | "$root/bin/tools/nfpm" package -f - -p "$2" -t "$out/$3"
}
archive() { # FILE ARGUMENT...
	file=$1
	shift
	tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -cf - "$@" | gzip -9n >"$out/$file"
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
		install -m 644 -t . deploy/systemd/*.service deploy/debian/node.yaml
		archive "$name.tar.gz" --transform "flags=r;s,^,$name/," \
			postroad postroadctl LICENSE THIRD-PARTY-NOTICES postroad.service postroad-etcd.service postroad-local.service node.yaml doc
		;;
	image)
		install -d empty
		install -m 644 "${ROOTS:-/etc/ssl/certs/ca-certificates.crt}" ca-certificates.crt
		go -C "$root" run ./deploy/package/image deploy/docker/Dockerfile "$stage" "$ARCH" "postroad:$(echo "$semver" | tr + -)" \
			>"$out/postroad-image_${semver}_$ARCH.tar"
		;;
	sbom)
		for program in postroad postroadctl; do
			# The tool takes the architecture in its package URLs from the variables, and not from the program.
			GOOS=linux GOARCH=$ARCH "$root/bin/tools/cyclonedx-gomod" bin -json -std -noserial -notimestamp -version "v$semver" -output sbom.json $program
			(cd "$root" && bin/tools/notices sbom "$stage/$program") <sbom.json >"$out/${program}_${semver}_$ARCH.cdx.json"
		done
		;;
	chart)
		mkdir chart
		cp -RL deploy/helm/postroad chart
		cp "$root/LICENSE" chart/postroad
		sed -i -E "s/^(version|appVersion): .*/\1: \"$semver\"/" chart/postroad/Chart.yaml
		archive "postroad-$semver.tgz" --mode=u=rwX,go=rX -C chart postroad
		;;
	*) echo "build.sh: the format $format is none of deb, rpm, tar, image, sbom and chart" >&2 && exit 2 ;;
	esac
done
