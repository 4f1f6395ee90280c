#!/bin/sh
# Reloads systemd after the unit files were removed or replaced.
if [ "$1" = purge ]; then
	rm -f /etc/systemd/system/multi-user.target.wants/muster.service /etc/systemd/system/timers.target.wants/muster-backup.timer
fi
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
