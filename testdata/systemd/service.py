"""An administrator installs, upgrades, restarts and reboots three hosts. Usage: service.py IMAGE WORK (see run.sh)."""

import asyncio
import json
import signal
import sys
import time
from pathlib import Path

from chat import PASSWORD, USERS, Chat
from checks import Checks
from hosts import ADDRESSES, DOMAIN, HANG, Host, create_network, shell

STATUS = "systemctl show --value --property StatusText muster"
DROP_IN = "/etc/systemd/system/muster.service.d/site.conf"
MUSTER = "muster --config /etc/muster/musterd.yaml"


class Site:
    def __init__(self, hosts: list[Host], work: Path) -> None:
        shell(f"""cd '{work}'; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN={DOMAIN} \
            -addext 'subjectAltName=DNS:{DOMAIN},DNS:*.{DOMAIN}' -keyout key.pem -out cert.pem 2>/dev/null""")
        self.hosts, self.chat = hosts, Chat(work / "cert.pem")

    async def set_up(self, host: Host) -> None:
        first = self.hosts[0]
        if host is first:
            host.write("/root/secret", PASSWORD)
            host.write("/root/setup.yaml", f"domain: {DOMAIN}\npassword: {{file: secret}}\n")
        else:
            host.write("/root/secret", json.loads(await first.run("muster node token --json"))["token"])
            host.write("/root/setup.yaml", f"join: {first.name}.{DOMAIN}:7400\ntoken: {{file: secret}}\n")
        await host.run("muster setup --file /root/setup.yaml")

    async def restart(self, host: Host) -> None:
        """Restarts a node without any waiting. All nodes must serve when the command returns."""
        await host.run("systemctl restart muster")
        await self.all_serve()

    async def all_serve(self) -> None:
        for output in await asyncio.gather(*(host.run("muster status --json") for host in self.hosts)):
            assert json.loads(output)["ready"], f"a node is not ready: {output}"

    async def install(self) -> None:
        """the released package is set up on three hosts"""
        for host in self.hosts:
            await host.boot()
            await host.run("dpkg -i /mnt/released.deb")
            await self.set_up(host)

        first = self.hosts[0]
        await first.run("muster certs install /mnt/cert.pem /mnt/key.pem")
        for user in USERS:
            await first.run(f"echo {PASSWORD} | muster user create {user} --stdin")
        await first.until("muster upgrade status --check")
        await self.chat.start()

    async def upgrade(self) -> str:
        """a plain loop upgrades them"""
        for host in self.hosts:
            await host.run("dpkg -i /mnt/new.deb")
        for host in self.hosts:
            await self.restart(host)
        return await self.chat.verify()

    async def roll_back(self) -> str:
        """a host returns to the released package, and is upgraded again"""
        host = self.hosts[1]
        await host.run("dpkg -i /mnt/released.deb; systemctl restart muster; muster node wait; dpkg -i /mnt/new.deb")
        await self.restart(host)
        await host.run("muster cluster version raise")
        return await self.chat.verify()

    async def restart_loop(self) -> str:
        """a plain loop of systemctl restart keeps the quorum, also with a drop-in and without unused certificate files"""
        self.hosts[2].write(DROP_IN, """[Service]
            TimeoutStartSec=3
            ProtectSystem=strict
            ExecStart=
            ExecStart=/bin/sh -c 'trap : TERM; musterd --config /etc/muster/musterd.yaml; exit'
            """)
        for host in self.hosts:
            await host.run("rm /etc/muster/*.pem; systemctl daemon-reload")

        began, rounds = time.monotonic(), self.hosts * 2 + self.hosts[::-1]
        for host in rounds:
            await self.restart(host)
        took = time.monotonic() - began

        for host in self.hosts:
            await host.shows(STATUS, "Serving clients")
            await host.run("muster test backup; ! journalctl -u muster | grep quorum-lost")
        return f"{len(rounds)} restarts in {took:.0f} s; {await self.chat.verify()}"

    async def reboot(self) -> str:
        """the hosts reboot in turn, one with a failed backup mount"""
        self.hosts[0].write("/etc/fstab", "none /var/lib/muster-backups tmpfs nofail,size=invalid\n")
        for host in self.hosts:
            await host.shut_down()
            await host.boot()
            await self.all_serve()

        await self.hosts[0].run("systemctl is-failed /var/lib/muster-backups")
        return await self.chat.verify()

    async def bad_configuration(self) -> None:
        """an invalid musterd.yaml is reported beforehand, fails the restart, and shows in journalctl -p warning"""
        host = self.hosts[0]
        await host.run("echo 'typo: 1' >>/etc/muster/musterd.yaml")
        await self.hosts[1].until(f"muster alarms | grep start-blocked@{host.name}")
        warnings = await host.run("journalctl -b -u muster -p warning")
        assert "start-blocked" in warnings and "level=INFO" not in warnings, warnings

        await host.run("! systemctl restart muster")
        await host.until("journalctl -u muster -p err | grep 'musterd: .*unknown key typo'")
        await host.run("sed -i /typo/d /etc/muster/musterd.yaml")
        await self.restart(host)

    async def checklist(self) -> None:
        """a node that is down does not make the installation unfinished"""
        host, other = self.hosts[:2]
        await host.run("for item in uploads alarms compliance retention backups employees contacts; do muster checklist dismiss $item; done")
        await host.shows("muster checklist", "The installation is finished")

        await other.run("systemctl stop muster")
        await host.shows("muster checklist", "cannot be checked now")
        await self.restart(other)

    async def reinstall(self) -> str:
        """a reinstalled package is still enabled, and its node resynchronizes without certificate files"""
        host = self.hosts[0]
        await host.run("dpkg -r muster; dpkg -i /mnt/new.deb; systemctl is-enabled muster")
        await host.run(f"{MUSTER} cluster refill")
        await self.restart(host)
        return await self.chat.verify()

    async def backup_directories(self) -> None:
        """the service sees a late backup mount, and test backup warns about its private /var/tmp"""
        host = self.hosts[0]
        await host.run("mount -t tmpfs -o ro none /var/lib/muster-backups; ! muster test backup")
        await host.run("dpkg -i /mnt/new.deb; muster settings set backup.folder /var/tmp")
        await host.shows("muster test backup", "PrivateTmp")

    async def cold_start(self) -> str:
        """after a power failure, the hosts boot one by one"""
        await self.chat.stop()
        for host in self.hosts:
            host.power_off()

        times = []
        for host, status in zip(self.hosts[::-1], ("no quorum", "Serving clients", "Serving clients"), strict=True):
            began = time.monotonic()
            await host.boot()
            await host.shows(STATUS, status)
            await host.run("systemctl is-active muster")
            times.append(f"{time.monotonic() - began:.0f} s")
        return ", ".join(times)

    async def replace(self) -> None:
        """a service that has no cluster yet starts, and serves after setup"""
        host = self.hosts[1]
        await self.hosts[0].run(f"muster node remove {host.name}")
        await host.run("dpkg --purge muster; test ! -L /etc/systemd/system/multi-user.target.wants/muster.service")
        await host.run("rm -r /var/lib/muster /etc/muster; dpkg -i /mnt/new.deb")

        host.write("/etc/muster/musterd.yaml", f"cluster:\n  advertise: {host.name}.{DOMAIN}:7400\n")
        await host.shows(f"systemctl start muster; {STATUS}", "does not belong to a cluster yet")
        await self.set_up(host)
        await host.until(f"{STATUS} | grep -x 'Serving clients'")
        await host.run("systemctl is-enabled muster")


async def main(hosts: list[Host], work: Path) -> int:
    site, checks = Site(hosts, work), Checks()
    for step in (site.install, site.upgrade, site.roll_back, site.restart_loop, site.reboot, site.bad_configuration,
                 site.checklist, site.reinstall, site.backup_directories, site.cold_start, site.replace):
        if not await checks.attempt(step.__doc__, step(), HANG):
            for host in filter(Host.init, hosts):
                print(f"== {host.name}", await host.run(f"{STATUS}; journalctl -u muster -n 60 -o cat"), sep="\n")
            break

    await site.chat.stop()
    return checks.close()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    image, folder = map(Path, sys.argv[1:])
    create_network()
    containers = [Host(name, image, folder) for name in ADDRESSES]
    try:
        sys.exit(asyncio.run(main(containers, folder)))
    finally:
        for container in containers:
            container.power_off()
