#!/bin/sh
# Creates the service user and its directories. It never restarts the node.
set -e
if ! getent passwd muster >/dev/null; then
	if command -v systemd-sysusers >/dev/null; then
		systemd-sysusers muster.conf
	else
		getent group muster >/dev/null || groupadd --system muster
		useradd --system --gid muster --home-dir /var/lib/muster --no-create-home --shell /usr/sbin/nologin muster
	fi
fi
install -d -o muster -g muster -m 0700 /var/lib/muster
# An existing directory may be a mount that is shared, read-only or hung.
if timeout -s KILL 5 mkdir -m 0700 /var/lib/muster-backups 2>/dev/null; then chown muster:muster /var/lib/muster-backups; fi
install -d -m 0755 /etc/muster
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	if systemctl --quiet is-enabled muster-backup.timer && ! systemctl --quiet is-active muster-backup.timer; then
		echo "muster: nightly backups are stopped; run systemctl start muster-backup.timer"
	fi
fi
if [ -e /etc/muster/musterd.yaml ]; then
	echo "muster: to activate this release, run systemctl restart muster on one node at a time"
else
	echo "muster: run muster setup to create or join a cluster"
fi
