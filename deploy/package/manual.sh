#!/bin/sh
# Writes the package's copy of the manual into a folder: manual.sh FOLDER.
set -eu
mkdir -p "$1"
doc=$(cd "$1" && pwd)
cd "$(dirname "$0")/../.."
install -m 644 -t "$doc" docs/*.md deploy/scenarios/*.yaml
install -D -m 644 -t "$doc/reference" docs/reference/*.md
# The steps of each upgrade stand in the changelog, so its links must lead to the pages beside it.
sed 's,](docs/,](,g' CHANGELOG.md | gzip -9n >"$doc/changelog.gz"
install -D -m 644 -t "$doc/pictures" docs/pictures/*.png

# The examples and the changelog lie beside the pages here. A link to any other file that the
# package lacks becomes the file's path in the source code. With -z a link may span lines.
relink() { # UP PAGE...: UP leads from the pages to the folder docs.
	up=$1
	shift
	sed -z -E -i \
		-e "s,\]\($up\.\./deploy/scenarios/,]($up,g" \
		-e "s,\]\($up\.\./CHANGELOG\.md[^)]*\),](${up}changelog.gz),g" \
		-e "s,\]\(${up}contributing/,]($up../docs/contributing/,g" \
		-e "s,\[([^][]*)\]\($up\.\./([^)#]*)[^)]*\),\1 (\`\2\` in the source code),g" \
		"$@"
}
relink '' "$doc"/*.md
relink ../ "$doc"/reference/*.md

# node.yaml names this page. Another text in node.yaml would make dpkg ask at each upgrade which file to keep.
ln -s install.md "$doc/deploy.md"
# Copies of the alert rules of earlier versions name these pages.
ln -s providers.md "$doc/provider-limits.md"
ln -s tls.md "$doc/acme.md"
ln -s rules.md "$doc/journal.md"
ln -s queues.md "$doc/quarantine.md"
