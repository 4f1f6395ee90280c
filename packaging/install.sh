#!/bin/sh
# Installs the programs, manual and systemd units: install.sh DESTDIR PREFIX. make install and make packages call it.
set -eu
cd "$(dirname "$0")/.."
to=$1$2
install -d "$to/bin" "$to/share/man/man1" "$to/share/man/man8" "$to/share/bash-completion/completions" "$to/share/zsh/site-functions" \
	"$to/share/fish/vendor_completions.d" "$to/share/doc/muster" "$to/lib/systemd/system" "$to/lib/sysusers.d"
install -m 0755 bin/muster bin/musterd "$to/bin"
bin/muster man "$to/share/man/man1"
bin/musterd --man >"$to/share/man/man8/musterd.8"
gzip -9nf "$to"/share/man/man1/muster*.1 "$to/share/man/man8/musterd.8"
bin/muster completion bash >"$to/share/bash-completion/completions/muster"
bin/muster completion zsh >"$to/share/zsh/site-functions/_muster"
bin/muster completion fish >"$to/share/fish/vendor_completions.d/muster.fish"
bin/muster cluster example >"$to/share/doc/muster/musterd.yaml.example"
cp LICENSE "$to/share/doc/muster/copyright"
# The manual is installed without the docs/ level, so the links that cross it are rewritten.
doc=$to/share/doc/muster
cp -r docs/. LICENSE "$doc"
rm "$doc"/*.go
for page in docs/*.md; do
	sed 's|](\.\./|](|g' "$page" >"$doc/${page#docs/}"
done
for page in docs/*/*.md; do
	sed 's|](\.\./\.\./|](../|g' "$page" >"$doc/${page#docs/}"
done
for page in README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md */DESIGN.md */*/DESIGN.md edges/http/*/DESIGN.md cmd/musterbench/README.md; do
	install -d "$doc/$(dirname "$page")"
	sed 's|\(](\(\.\./\)*\)docs/|\1|g' "$page" >"$doc/$page"
done
# Not under share/doc, which minimal systems do not install.
install -d "$to/share/muster/monitoring"
install -m 0644 packaging/monitoring/* "$to/share/muster/monitoring"
for unit in muster.service muster-backup.service muster-backup.timer; do
	sed "s|/usr/bin/muster|$2/bin/muster|g" "packaging/$unit" >"$to/lib/systemd/system/$unit"
done
cp packaging/muster.sysusers "$to/lib/sysusers.d/muster.conf"
echo "Installed in $to. Run muster setup to create or join a cluster."
