"""Other makers' servers, as partners that Muster federates with. Each has a folder, a domain, and rooms at rooms.DOMAIN."""

import signal
import subprocess
from pathlib import Path

PROSODY = """
pidfile = "{dir}/prosody.pid"
run_as_root = true
data_path = "{dir}/data"
log = {{ {{ levels = {{ min = "debug" }}, to = "file", filename = "{dir}/prosody.log" }} }}
interfaces = {{ "127.0.0.1" }}
c2s_ports = {{ {client} }}
s2s_ports = {{ {server} }}
http_ports = {{ }}
https_ports = {{ }}
authentication = "internal_plain"
storage = "internal"
unbound = {{ resolvconf = false; hoststxt = false; forward = "127.0.0.1@{dns}"; options = {{ ["do-not-query-localhost:"] = "no" }} }}
ssl = {{ certificate = "{dir}/cert.pem"; key = "{dir}/key.pem"; cafile = "{ca}" }}
s2s_require_encryption = true
s2s_secure_auth = false
modules_enabled = {{ "roster"; "saslauth"; "tls"; "dialback"; "disco"; "private"; "vcard_legacy"; "carbons"; "ping"; "smacks"; "pep"; "offline"; "s2s_bidi" }}
VirtualHost "{domain}"
Component "rooms.{domain}" "muc"
    restrict_room_creation = false
"""

EJABBERD = """
hosts: ["{domain}"]
loglevel: info
certfiles: ["{dir}/both.pem"]
ca_file: "{ca}"
s2s_use_starttls: required
s2s_dns_timeout: 5
listen:
  - {{ port: {client}, ip: "127.0.0.1", module: ejabberd_c2s, starttls: true }}
  - {{ port: {server}, ip: "127.0.0.1", module: ejabberd_s2s_in }}
auth_method: internal
modules:
  mod_caps: {{}}
  mod_disco: {{}}
  mod_muc: {{ host: "rooms.{domain}", access_create: all, min_message_interval: 0 }}
  mod_offline: {{}}
  mod_ping: {{}}
  mod_private: {{}}
  mod_roster: {{}}
  mod_pubsub: {{ plugins: ["flat", "pep"] }}
  mod_s2s_dialback: {{}}
  mod_stream_mgmt: {{}}
  mod_vcard: {{}}
"""

# How Erlang finds names: not by the machine's settings.
NAMES = '{{resolv_conf, ""}}.\n{{hosts_file, ""}}.\n{{lookup, [file, dns]}}.\n{{host, {{127,0,0,1}}, ["localhost"]}}.\n{{nameserver, {{127,0,0,1}}, {dns}}}.\n'


class Partner:
    """A server that is not Muster. To Person it looks like a Cluster."""

    ca = None

    def __init__(self, work: Path, domain: str, ports: int) -> None:
        self.domain, self.dir = domain, work / domain
        self.client, self.server = 5222 + ports, 5269 + ports
        self.dir.mkdir()
        self.process: subprocess.Popen[bytes] | None = None
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "30", "-subj", f"/CN={domain}", "-addext",
             f"subjectAltName=DNS:{domain},DNS:rooms.{domain}", "-keyout", self.dir / "key.pem", "-out", self.dir / "cert.pem"],
            check=True, capture_output=True,
        )  # fmt: skip

    def fill(self, template: str, ca: str | Path, dns: int) -> str:
        return template.format(dir=self.dir, client=self.client, server=self.server, dns=dns, ca=ca, domain=self.domain)

    def stop(self) -> None:
        if self.process:
            self.process.send_signal(signal.SIGTERM)
            self.process.wait(30)


class Prosody(Partner):
    def __init__(self, work: Path, domain: str, ports: int, ca: str | Path, dns: int) -> None:
        super().__init__(work, domain, ports)
        (self.dir / "data").mkdir()
        self.config = self.dir / "prosody.cfg.lua"
        self.config.write_text(self.fill(PROSODY, ca, dns))

    def start(self) -> None:
        self.process = subprocess.Popen(["prosody", "--config", self.config, "-F"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def add(self, name: str, password: str) -> None:
        accounts = self.dir / "data" / self.domain.replace(".", "%2e") / "accounts"
        accounts.mkdir(parents=True, exist_ok=True)
        (accounts / f"{name}.dat").write_text(f'return {{ ["password"] = "{password}"; }};')


class Ejabberd(Partner):
    def __init__(self, work: Path, domain: str, ports: int, ca: str | Path, dns: int) -> None:
        super().__init__(work, domain, ports)
        (self.dir / "both.pem").write_text((self.dir / "cert.pem").read_text() + (self.dir / "key.pem").read_text())
        (self.dir / "ejabberd.yml").write_text(self.fill(EJABBERD, ca, dns))
        (self.dir / "inetrc").write_text(self.fill(NAMES, ca, dns))
        self.users: list[str] = []
        self.options: list[str] = []  # of erl

    def start(self) -> None:
        files = subprocess.run(["dpkg", "-L", "ejabberd"], capture_output=True, text=True, check=True).stdout.split()
        libraries = next(Path(f).parents[1] for f in files if f.endswith("/ebin"))
        place = {"ERL_LIBS": libraries, "EJABBERD_CONFIG_PATH": self.dir / "ejabberd.yml", "EJABBERD_LOG_PATH": self.dir / "ejabberd.log"}
        command = ["erl", "-noinput", *self.options, "-kernel", "inetrc", f'"{self.dir}/inetrc"', "-mnesia", "dir", f'"{self.dir}/spool"', "-s", "ejabberd"]
        self.process = subprocess.Popen(  # without distribution, so that no epmd stays behind
            [*command, "-eval", ", ".join([*self.users, "ok."])], cwd=self.dir, stdout=(self.dir / "out.log").open("wb"), stderr=subprocess.STDOUT,
            env={"HOME": str(self.dir), "PATH": "/usr/bin:/bin", **{k: str(v) for k, v in place.items()}},
        )  # fmt: skip

    def add(self, name: str, password: str) -> None:
        self.users.append(f'ejabberd_auth:try_register(<<"{name}">>, <<"{self.domain}">>, <<"{password}">>)')
