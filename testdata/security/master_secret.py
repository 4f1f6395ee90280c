"""muster status tls lists the peers without Extended Master Secret: before FIPS mode, and as refused in it."""

import json
import os
import subprocess
from pathlib import Path

from checks import expect
from slapd import free_port
from tls_fixture import PATIENCE, Authority, Demo, demo, listens, running, until

OPENSSL_CONFIG = """openssl_conf = init
[init]
ssl_conf = ssl
[ssl]
system_default = old
[old]
MaxProtocol = TLSv1.2
Options = -ExtendedMasterSecret
"""


def main(cluster: Demo, work: Path, fips: bool) -> None:
    ca, port = Authority(work / "ca"), free_port()
    ca.issue("syslog.test", work / "cert.pem", work / "key.pem")
    cluster.set("tls.trusted_cas", "--file", ca.pem)
    cluster.set("notify.syslog", f"tls://127.0.0.1:{port}")
    (work / "old.conf").write_text(OPENSSL_CONFIG)
    openssl = ("env", f"OPENSSL_CONF={work}/old.conf", "openssl")

    with running(*openssl, "s_server", "-accept", f"127.0.0.1:{port}", "-cert", work / "cert.pem", "-key", work / "key.pem", log=work / "s_server.log"):
        until("s_server listens", lambda: listens(port))
        outbound = cluster.muster("test", "alarm", "syslog")
    inbound = subprocess.run([*openssl, "s_client", "-connect", f"127.0.0.1:{cluster.port('client_tls')}"],
                             stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=PATIENCE)
    for done in (outbound, inbound):
        expect((done.returncode != 0) == fips, done.stdout)

    peers = json.loads(cluster.must("status", "tls", "--json"))["peers"]
    listed = {p["service"]: p["refused"] for p in peers if "fips-mode" in p["locked_out_by"]}
    expect(listed == {"outbound": fips, "c2s": fips}, str(peers))
    expect("lack Extended Master Secret" in cluster.muster("check").stdout, "muster check names the peers")
    print(f"PASS  a client and a server are listed, {'refused in' if fips else 'accepted outside'} FIPS mode", flush=True)


if __name__ == "__main__":
    for mode in ("off", "only"):
        os.environ["GODEBUG"] = f"fips140={mode}"
        with demo(1) as started:
            main(*started, fips=mode != "off")
