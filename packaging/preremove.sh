#!/bin/sh
# Stops the service on removal, but not on an upgrade. The data and musterd.yaml are retained,
# and the units stay enabled for a reinstallation.
set -e
case "$1" in
remove | 0) ;; # the arguments of dpkg and rpm for a removal
*) exit 0 ;;
esac
if [ -d /run/systemd/system ]; then systemctl stop muster muster-backup.timer; fi
echo "muster: /etc/muster, /var/lib/muster and /var/lib/muster-backups are retained; delete them if you are decommissioning this node"
