# Contents of the deb and rpm packages. make packages sets the variables.
name: muster
arch: ${ARCH}
version: ${VERSION}
release: ${REVISION}
maintainer: The Muster developers <muster@localhost>
description: |
  Clustered instant messaging and presence server
  Muster serves XMPP, SIP and web clients from one to six replicated nodes.
  It includes a web console, the manual, Prometheus rules and a Grafana dashboard.
license: Apache-2.0
section: net
contents:
  - src: dist/root/usr/
    dst: /usr/
    type: tree
scripts:
  postinstall: packaging/postinstall.sh
  preremove: packaging/preremove.sh
  postremove: packaging/postremove.sh
overrides:
  deb:
    recommends: [ca-certificates]
  rpm:
    depends: [/bin/sh]
    recommends: [ca-certificates]
rpm:
  buildhost: localhost # not the real host, so that builds are reproducible
