"""A company's day: its call manager and its directory come, are used, and fail. What is typed is what the two demo commands print.

    company.py run/cluster.json
"""

import argparse
import asyncio
import contextlib
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import requests
from checks import Checks, expect, until
from cluster import Cluster
from colleagues import search
from directory import Admin, logs_in
from person import Person
from slapd import install, run


class Beside:
    """`muster demo ldap` or `muster demo cucm`, and what it says to type."""

    def __init__(self, cluster: Cluster, what: str) -> None:
        self.process = subprocess.Popen([cluster.bin / "muster", "demo", what, "--dir", cluster.path.parent], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, cwd=cluster.root)
        self.said = ""
        for line in self.process.stdout:
            self.said += line
            if line.startswith("Ctrl-C"):
                return
        raise AssertionError(f"muster demo {what} ends: {self.said}")

    def commands(self) -> list[str]:
        """Those of the paragraph after "These commands", without what is explained beside them."""
        paragraph = self.said.partition("These commands")[2].partition("\n\n")[0]
        return [re.split(r" {3,}", line.strip())[0] for line in paragraph.splitlines()[1:]]

    def stop(self) -> None:
        if not self.process.stdout.closed:
            self.process.send_signal(signal.SIGINT)
            self.process.communicate()


def type_in(cluster: Cluster, beside: Beside) -> str:
    out = ""
    for command in beside.commands():
        if "DOMAIN" not in command:
            out = run("sh", "-c", f"cd '{cluster.root}' && {command}")
    return out.strip().splitlines()[-1]


def overview(cluster: Cluster) -> str:
    """What the administrator reads on the console's first page."""
    admin, url = cluster.data["admin"], f"https://{cluster.nodes[0]['addresses']['https']}/console/"
    with requests.Session() as session:
        session.trust_env, session.verify = False, str(cluster.ca)
        session.get(url, timeout=20)
        page = session.post(url + "login", data={"name": admin["jid"], "password": admin["password"], "next": "/console/"}, headers={"Accept-Language": "en"}, timeout=20)
        return re.sub(r"\s+", " ", re.sub(r"<[^>]*>", " ", page.text))


async def arrives(person: Person, cluster: Cluster) -> str:
    await person.arrive(cluster.nodes[0]["name"])
    return person.mechanism


async def finds(person: Person, colleague: str) -> None:
    found, _ = await search(person, colleague.partition("@")[0])
    expect(colleague in found, f"{colleague} is not among {found}")


async def all_goes_on(cluster: Cluster, alice: Person, bob: Person, manager: Beside, directory: Beside) -> None:
    Admin(cluster)("ldap", "poll")  # records the entries' IDs from the first server, which the second must match
    manager.stop()
    os.kill(int(re.search(r"kill (\d+)", directory.said).group(1)), signal.SIGTERM)
    await alice.say(bob, "Is the directory down?")
    expect(await logs_in(cluster, "user00002", "in-the-directory", -1) == "PLAIN", "who never logged in before does not get in")
    await finds(alice, bob.bare)


async def console_tells(cluster: Cluster) -> None:
    await until(lambda: "LDAP directory Needs attention" in overview(cluster), 60, "the overview names the directory")


async def main(arguments: argparse.Namespace) -> int:
    install()
    checks = Checks()
    cluster = Cluster(Path(arguments.cluster).resolve(), Path(__file__).resolve().parents[2])
    admin, first, second = Admin(cluster), cluster.users[0], cluster.users[1]
    manager, directory = Beside(cluster, "cucm"), Beside(cluster, "ldap")
    alice, bob = Person(cluster, first | {"password": "in-the-directory"}), Person(cluster, second)
    try:
        checks.record("a call manager's people become users by typing what the demo says", "1005 users in CUCM" in (told := type_in(cluster, manager)), told)
        checks.record("and the directory's passwords count", "authenticates against LDAP" in (told := type_in(cluster, directory)), told)
        await bob.arrive(cluster.nodes[-1]["name"])
        await checks.attempt("somebody logs in with the password of the directory", arrives(alice, cluster))
        await checks.attempt("and finds a colleague by searching", finds(alice, bob.bare))
        await checks.attempt("without the call manager and the first directory server everybody goes on", all_goes_on(cluster, alice, bob, manager, directory))
        await checks.attempt("the console tells it", console_tells(cluster), 70)
    finally:
        for name in ("ldap.servers", "ldap.authorities", "ldap.base", "ldap.bind_dn", "cucm.servers", "cucm.user", "cucm.certificate"):
            admin("settings", "reset", name)
        for beside in (manager, directory):
            beside.stop()
        with contextlib.suppress(AssertionError):
            admin("user", "passwd", "--stdin", first["jid"], text=first["password"] + "\n")
        await alice.leave()
        await bob.leave()
    return checks.close()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cluster", help="run/cluster.json")
    sys.exit(asyncio.run(main(parser.parse_args())))
