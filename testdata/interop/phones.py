"""Foreign phones: SIPp as a call manager and as watchers, baresip as somebody's phone, and a person at an XMPP client who sees and hears them.

    phones.py run/cluster.json

sip-tester and baresip-core come from Debian's packages when they are missing and we are root.
"""

import argparse
import asyncio
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from checks import Checks, expect, until
from cluster import Cluster
from person import Person, befriend

HERE = Path(__file__).parent
PACKAGES = {"sipp": "sip-tester", "baresip": "baresip-core"}
WATCHERS = 300
CONFIG = """sip_listen 127.0.0.2:0
net_interface 127.0.0.2
module_path {modules}
module account.so
module contact.so
module ctrl_tcp.so
module menu.so
module_app presence.so
ctrl_tcp_listen 127.0.0.1:{port}
"""


def install():
    missing = [package for command, package in PACKAGES.items() if not shutil.which(command)]
    if not missing:
        return
    if os.geteuid() != 0:
        sys.exit("phones: please install: apt-get install " + " ".join(missing))
    env = dict(os.environ, DEBIAN_FRONTEND="noninteractive")
    for command in (["apt-get", "update"], ["apt-get", "install", "-y", "--no-install-recommends", *missing]):
        done = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            sys.exit(f"phones: {' '.join(command)} failed: {done.stderr[-300:]}")


class Office:
    def __init__(self, cluster, work):
        self.cluster = cluster
        self.work = work
        self.owner, self.friend = cluster.users[-1], cluster.users[-2]  # the other scripts have the first ones
        self.name = self.owner["jid"].partition("@")[0]
        self.quiet = cluster.users[0]["jid"].partition("@")[0]  # whose presence stays as it is meanwhile
        (work / "domain.csv").write_text(f"SEQUENTIAL\n{cluster.domain};{self.friend['jid'].partition('@')[0]}\n")

    def sip(self, number=0):
        return self.cluster.nodes[number % len(self.cluster.nodes)]["addresses"]["sip"]

    async def sipp(self, scenario, *more):
        """Plays a scenario; each call in it must go as it says. What a busy SIPp answered too late comes again, and does not count."""
        command = ["sipp", "-sf", HERE / "sipp" / f"{scenario}.xml", "-inf", self.work / "domain.csv", "-s", self.name, "-i", "127.0.0.1",
                   "-nostdin", "-default_behaviors", "all,-abortunexp", "-timeout", "60", "-timeout_error", "-trace_err", "-error_file", self.work / f"{scenario}.err", *more, self.sip()]
        play = await asyncio.create_subprocess_exec(*command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, cwd=self.work)
        _, said = await play.communicate()
        errors = self.work / f"{scenario}.err"
        expect(play.returncode == 0, f"sipp ended with {play.returncode}: {said.decode()[-300:]} {errors.read_text()[:600] if errors.exists() else ''}")

    async def off_hook(self, alice, bob):
        """The call manager says that the phone is off hook, and on hook again; the person sees both."""
        call = asyncio.create_task(self.sipp("phone", "-m", "1"))
        await bob.sees(alice, "dnd")
        await bob.sees(alice, "unavailable")
        await call

    async def session(self, alice, *more):
        """Sessions for messages from a phone; the person they are for gets each text once."""
        calls = 20
        before = len(alice.inbox)
        await self.sipp("session", "-m", str(calls), "-r", "20", *more)
        wanted = sorted((self.friend["jid"], f"Within session {n + 1}") for n in range(calls))
        await until(lambda: sorted(alice.inbox[before:]) == wanted, 10, f"each text arrives once: {alice.inbox[before:]}")

    async def phone(self, bob):
        """A text each way between the person and a phone that has logged in, which also shows the person as busy."""
        shown = subprocess.run([self.cluster.bin / "muster", "--data", self.cluster.nodes[0]["data"], "phone", "password", self.owner["jid"]],
                               capture_output=True, text=True, check=True, cwd=self.cluster.root).stdout
        password = re.search(r"password\s+(\S+)", shown)[1]
        home, port = self.work / "baresip", 15000 + os.getpid() % 10000
        home.mkdir()
        modules = next(Path("/usr/lib").glob("**/baresip/modules"))
        (home / "config").write_text(CONFIG.format(modules=modules, port=port))
        (home / "accounts").write_text(f'<sip:{self.owner["jid"]}>;auth_user={self.name};auth_pass={password};outbound="sip:{self.sip(1)};transport=udp";regint=120\n')
        (home / "contacts").write_text(f'"Friend" <sip:{self.friend["jid"]}>;presence=p2p\n')
        with open(home / "log", "w+b") as log:
            phone = await asyncio.create_subprocess_exec("baresip", "-s", "-f", home, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            try:
                said = lambda: (home / "log").read_text(errors="replace")
                await until(lambda: "200 OK" in said(), 15, f"baresip logs in: {said()[-300:]}")
                bob.send_message(self.owner["jid"], "Are you at your desk?", mtype="chat")
                await until(lambda: "Are you at your desk?" in said(), 10, f"baresip shows the message: {said()[-600:]}")
                _, writer = await asyncio.open_connection("127.0.0.1", port)
                order = json.dumps({"command": "message", "params": "In five minutes"}).encode()
                writer.write(b"%d:%s," % (len(order), order))
                await until(lambda: (self.owner["jid"], "In five minutes") in bob.inbox, 10, "the phone's answer arrives")
                writer.close()
                await until(lambda: "<basic>open</basic>" in said(), 15, "baresip subscribes to its contact")
                bob.send_presence(pshow="dnd")
                await until(lambda: re.search(r"changed status from \S*Online\S* to \S*Busy", said()), 10, "baresip shows the contact as busy")
            finally:
                with contextlib.suppress(ProcessLookupError):
                    phone.terminate()
                await phone.wait()


async def main(cluster):
    checks = Checks()
    with tempfile.TemporaryDirectory(prefix="phones.") as work:
        office = Office(cluster, Path(work))
        alice, bob = Person(cluster, office.owner), Person(cluster, office.friend)
        await alice.arrive(cluster.nodes[0]["name"])
        await bob.arrive(cluster.nodes[-1]["name"])
        await befriend(alice, bob)
        await checks.attempt("SIPp: sessions for messages to an XMPP client", office.session(alice), 70)
        await checks.attempt("SIPp: the same over TCP", office.session(alice, "-t", "t1"), 70)
        await checks.attempt("SIPp: a phone watches its user's contacts as one list", office.sipp("list", "-m", "20", "-r", "20"))
        await alice.leave()
        await checks.attempt("SIPp: a phone off hook and on hook, seen at an XMPP client", office.off_hook(alice, bob))
        await checks.attempt(f"SIPp: {WATCHERS} watchers come, are told, and go", office.sipp("watch", "-s", office.quiet, "-m", str(WATCHERS), "-r", "100"), 70)
        await checks.attempt("SIPp: the same over TCP", office.sipp("watch", "-s", office.quiet, "-m", "50", "-r", "50", "-t", "t1"), 70)
        await checks.attempt("baresip: logs in, gets a message from an XMPP client, answers it, and shows the client as busy", office.phone(bob), 60)
        await bob.leave()
    return checks.close()


if __name__ == "__main__":
    arguments = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("cluster", help="the cluster's description")
    install()
    sys.exit(asyncio.run(main(Cluster(arguments.parse_args().cluster, HERE.parent.parent))))
