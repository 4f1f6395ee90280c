"""A new site follows docs/operator/first-steps.md on three hosts. Usage: new_site.py IMAGE WORK (see run.sh)."""

import asyncio
import json
import shlex
import signal
import sys
import time
from pathlib import Path

from checks import Checks
from directories import EMPLOYEES, PASSWORD, REALM, SERVICES, WARDS, Mailbox, Samba, hospital
from hosts import ADDRESSES, DOMAIN, HANG, PUBLIC_NAME, Host, create_network, shell
from slapd import SUFFIX

MAX_COMMANDS = 12
PASSPHRASE = "a backup passphrase"
SETUP_DEFAULTS = ["", "", ""]  # host name, node name, certificate


class NewSite:
    def __init__(self, hosts: list[Host], work: Path) -> None:
        self.hosts, self.first, self.work = hosts, hosts[0], work
        self.commands, self.began = 0, time.monotonic()
        self.mailbox = Mailbox()
        self.slapd = hospital(work / "slapd")

    async def type(self, host: Host, command: str, *answers: str) -> str:
        """Runs one of the administrator's commands."""
        self.commands += 1
        output = await host.run(f"printf '%s\\n' {shlex.join(answers)} | {command}")
        with (self.work / "transcript").open("a") as transcript:
            print(f"{host.name}# {command}\n{output}\n", file=transcript)
        return output

    async def boot(self) -> None:
        """three hosts boot, with backup storage and a mail server"""
        await asyncio.start_server(self.mailbox.serve, SERVICES, 25)
        for host in self.hosts:
            await host.boot()
        self.began = time.monotonic()

    async def create(self) -> None:
        """one conversation connects the directory, the mail server and the backup storage"""
        await self.type(self.first, "dpkg -i /mnt/new.deb")
        server = [f"ldap://{SERVICES}:{self.slapd.port}", "/mnt/slapd/good.pem", f"cn=search,{SUFFIX}"]
        output = await self.type(
            self.first, "muster setup", "create", *SETUP_DEFAULTS, "", "", "",  # domain, display name, administrator
            "",  # the public name
            *server, "a wrong password", "", "", "", "searching", "",
            "Ward *", "Ward *, All staff", "yes",
            f"smtp+plain://{SERVICES}", f"admins@{DOMAIN}", "",
            "/srv/backups", PASSPHRASE, PASSPHRASE,
            "2y", "no", "yes", "yes", "no", "no", "yes")

        for text in ("rejected the search account", f"{EMPLOYEES} users under {SUFFIX}", f"Rooms: {WARDS + 1}.", "Saved the answers"):
            assert text in output, f"no {text!r} in {output}"
        assert self.mailbox.emails, "no test alarm has arrived"
        await self.first.run(f"! grep -e searching -e '{PASSPHRASE}' /etc/muster/setup.yaml")

    async def join(self) -> None:
        """two hosts join"""
        for host in self.hosts[1:]:
            token = await self.type(self.first, "muster node token")
            await self.type(host, "dpkg -i /mnt/new.deb")
            output = await self.type(host, "muster setup", "join", *SETUP_DEFAULTS, f"{self.first.name}.{DOMAIN}:7400", token)

        for address in ADDRESSES.values():
            assert f"{PUBLIC_NAME}. 3600 IN A {address}" in output, output

    async def certificate(self) -> None:
        """one certificate request has all names"""
        (self.work / "muster.csr").write_text(await self.type(self.first, "muster certs request"))
        shell(f"""cd '{self.work}'; exec 2>/dev/null
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj /CN=CA -keyout ca.key -out ca.pem
            openssl x509 -req -in muster.csr -CA ca.pem -CAkey ca.key -copy_extensions copy -days 200 -out issued.cer
            openssl verify -CAfile ca.pem -verify_hostname {PUBLIC_NAME} issued.cer >/dev/null""")
        await self.type(self.first, "muster certs install /mnt/issued.cer --chain /mnt/ca.pem")

    async def chat(self) -> None:
        """two employees find each other and their ward's room in Chromium, at the public name"""
        await self.first.shows("muster checklist", "login (open)")
        browser = await asyncio.create_subprocess_exec(
            "node", "testdata/systemd/employees.mjs", PUBLIC_NAME, ADDRESSES["im2"], DOMAIN, PASSWORD, "staff1", f"staff{WARDS + 1}")
        assert await browser.wait() == 0, "see the browser's output"

    async def finished(self) -> str:
        """the checklist is finished, with a verified backup"""
        await self.first.until("muster checklist | grep 'backups (done)'")
        output = await self.type(self.first, "muster checklist")
        assert "The installation is finished" in output and "(dismissed)" not in output, output
        assert self.commands <= MAX_COMMANDS, f"{self.commands} commands"
        took = time.monotonic() - self.began

        rooms = json.loads(await self.first.run("muster room list --limit 1000 --json"))["rooms"]
        assert len(rooms) == WARDS + 1, f"{len(rooms)} rooms"
        await self.first.shows("muster user activity --group 'Ward 1'", f"2 of {EMPLOYEES // WARDS} users have logged in")
        await self.first.run("muster report make users | grep '^staff1@.*T..:..:..Z'")
        return f"{self.commands} commands, {took:.0f} s"

    async def repeat(self) -> None:
        """a repeated setup asks nothing and changes nothing"""
        before = await self.first.run("muster config export; cat /etc/muster/setup.yaml")
        output = await self.first.run("muster setup")
        assert "==" not in output, output
        assert await self.first.run("muster config export; cat /etc/muster/setup.yaml") == before

    async def reset(self) -> None:
        """Leaves only the first host, with the package and without a cluster."""
        for host in self.hosts[1:]:
            host.power_off()
        await self.first.run("systemctl stop muster; find /etc/muster /var/lib/muster /srv/backups -mindepth 1 -delete")

    async def unattended(self) -> None:
        """the saved file repeats the installation in one run, with a right for an LDAP group"""
        before = await self.first.run("cp /etc/muster/setup.yaml /root; muster config export")
        await self.reset()
        await self.first.run(f"""echo 'group_rights: {{Ward 2: {{create_rooms: true}}}}' >>/root/setup.yaml
            MUSTER_PASSWORD=correct-horse-battery MUSTER_LDAP=searching MUSTER_BACKUP_PASSPHRASE='{PASSPHRASE}' muster setup --file /root/setup.yaml""")

        after = await self.first.run("muster config export")
        assert after.partition("roles:")[0] == before.partition("roles:")[0] and "Ward 2" in after, after
        await self.first.until("muster room show ward-1@conference." + DOMAIN)

    async def active_directory(self) -> None:
        """setup recognizes Samba as Active Directory, and a room follows its group there"""
        await self.reset()
        samba = await asyncio.to_thread(Samba, self.work / "samba")
        try:
            output = await self.type(self.first, "muster setup", "create", *SETUP_DEFAULTS, "", "", "", "later",
                                     f"ldaps://{SERVICES}", "/mnt/samba/cert.pem", f"muster@{REALM}", PASSWORD, "", "Ward *", "*", "yes")
            assert "Found Active Directory" in output and "DC=ad,DC=example,DC=test" in output, output
            assert "Domain Admins" not in output, output

            room = f"muster room show ward-1@conference.{DOMAIN} --json"
            await self.first.shows("muster usergroup members 'Ward 1'", f"ben@{DOMAIN}")
            await self.first.run(f"echo {PASSWORD} | muster test ldap ann --password")
            await self.first.until(room)

            samba.tool("group", "rename", "Ward 1", "--force-new-cn=Ward 1 East")
            await self.first.until(f"muster ldap sync-groups && {room} | grep '\"name\": *\"Ward 1 East\"'")
            samba.tool("group", "delete", "Ward 1")
            await self.first.until(f"muster ldap sync-groups && {room} | grep '\"closed\": *true'")
        finally:
            samba.stop()


async def main(site: NewSite) -> int:
    checks = Checks()
    for step in (site.boot, site.create, site.join, site.certificate, site.chat, site.finished, site.repeat,
                 site.unattended, site.active_directory):
        if not await checks.attempt(step.__doc__, step(), HANG):
            if site.first.init():
                print(await site.first.run("muster checklist || true; journalctl -u muster -n 40 -o cat"))
            break
    return checks.close()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    image, folder = map(Path, sys.argv[1:])
    create_network()
    (folder / "backups").mkdir()
    shell(f"mount -t tmpfs -o mode=755 tmpfs '{folder}/backups'")
    new_site = NewSite([Host(name, image, folder, folder / "backups") for name in ADDRESSES], folder)
    try:
        sys.exit(asyncio.run(main(new_site)))
    finally:
        for container in new_site.hosts:
            container.power_off()
        new_site.slapd.stop()
