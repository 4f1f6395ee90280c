"""People log in with the passwords of a directory: OpenLDAP's slapd beside the cluster, with a dead server before it."""

import argparse
import asyncio
import contextlib
import json
import socket
import sys
import tempfile
from pathlib import Path

from checks import Checks, expect
from cluster import Cluster
from conformance_wire import Stream
from person import Person
from slapd import SUFFIX, Slapd, entry, run

PEOPLE = [  # user name in the directory, localpart, password
    ("dora", "dora", "dora's own"),
    ("müller, (2) jörg", r"müller,\20(2)\20jörg", "Füße"),
    ("o'brien", r"o\27brien", "x*)(uid=*"),
]


def person(name, _, password):
    return entry("uid=" + name.replace(",", "\\,"), "inetOrgPerson", uid=name, cn=f"The {name}", sn=name, userPassword=password)


class Admin:
    def __init__(self, cluster):
        self.cluster = cluster

    def __call__(self, *command, text=None, status=0):
        return run(self.cluster.bin / "muster", "--data", self.cluster.root / self.cluster.nodes[0]["data"], *command, text=text, status=status)


async def logs_in(cluster, local, password, node=0):
    person = Person(cluster, {"jid": f"{local}@{cluster.domain}", "password": password})
    try:
        await person.arrive(cluster.nodes[node]["name"])
        return person.mechanism
    finally:
        await person.leave()


async def refused(cluster, local, password):
    try:
        await logs_in(cluster, local, password)
    except AssertionError:
        return
    raise AssertionError("the log-in was accepted")


async def needs_password(cluster: Cluster, slapd: Slapd) -> None:
    dn = f"uid=dora,{SUFFIX}"
    run("ldapwhoami", "-x", "-H", f"ldap://127.0.0.1:{slapd.port}", "-D", dn, "-w", "")  # the directory says yes
    stream = Stream(*cluster.address(cluster.nodes[0]["name"]), cluster.domain, cluster.ca)
    await stream.connect()
    try:
        await stream.starttls()
        answer = await stream.authenticate("PLAIN", "dora", "")
        expect(answer in ("not-authorized", "malformed-request"), f"the answer is {answer}")
    finally:
        await stream.close()


async def names_expiry(admin: "Admin", slapd: Slapd) -> None:
    slapd.stop()
    slapd.expire()
    slapd.start()
    steps = json.loads(admin("ldap", "test", "--json", status=22))["steps"]  # 22: it does not work
    expect(any(s["step"] == "TLS" and not s["ok"] and "expired" in s["result"] for s in steps), steps)


async def everybody(cluster):
    for _, local, password in PEOPLE:
        expect(await logs_in(cluster, local, password) == "PLAIN", "not by PLAIN")


async def main(arguments):
    checks = Checks()
    cluster = Cluster(arguments.cluster, Path(__file__).resolve().parents[2])
    admin, local = Admin(cluster), cluster.users[0]
    with tempfile.TemporaryDirectory() as folder, socket.socket() as dead:
        dead.bind(("127.0.0.1", 0))
        dead.listen()  # it takes connections, and says nothing
        slapd = Slapd(Path(folder), [person(*p) for p in PEOPLE])
        slapd.start()
        try:
            for name, value in (
                ("authorities", (slapd.dir / "good.pem").read_text()), ("base", SUFFIX), ("bind_dn", f"cn=search,{SUFFIX}"), ("timeout", "1s"),
                ("make_accounts", "true"), ("servers", f"ldaps://127.0.0.1:{dead.getsockname()[1]},ldap://127.0.0.1:{slapd.port}"),
            ):
                admin("settings", "set", "ldap." + name, "--", value)
            admin("ldap", "password", text="searching\n")
            await checks.attempt("people of the directory log in, with a dead server before it", everybody(cluster))
            await checks.attempt("a wrong password is refused", refused(cluster, "dora", "wrong"))
            await checks.attempt("no password is refused, though the directory takes it", needs_password(cluster, slapd))
            await checks.attempt("nobody's name is refused", refused(cluster, "*", "dora's own"))
            await checks.attempt("who has a password here logs in", logs_in(cluster, local["jid"].partition("@")[0], local["password"]))
            shown = admin("user", "show", "dora")
            checks.record("administrators see whose password it is", "password  LDAP" in shown and "The dora" in shown, "" if "The dora" in shown else shown)
            await checks.attempt("an expired certificate is named", names_expiry(admin, slapd))
            slapd.stop()
            await checks.attempt("who has a password here logs in without the directory", logs_in(cluster, local["jid"].partition("@")[0], local["password"]))
            await checks.attempt("others are refused without it", refused(cluster, "dora", "another"))
        finally:
            slapd.stop()
            for name in ("servers", "authorities", "base", "bind_dn", "timeout", "make_accounts"):
                admin("settings", "reset", "ldap." + name)
            for _, name, _ in PEOPLE:
                with contextlib.suppress(AssertionError):
                    admin("user", "delete", "--yes", f"{name}@{cluster.domain}")
    return checks.close()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cluster", help="run/cluster.json")
    sys.exit(asyncio.run(main(parser.parse_args())))
