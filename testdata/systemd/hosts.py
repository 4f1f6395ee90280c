"""Hosts that boot systemd in systemd-nspawn containers. The caller has its own network and mount namespaces."""

import asyncio
import os
import signal
import subprocess
from pathlib import Path

DOMAIN = "example.test"
PUBLIC_NAME = f"chat.{DOMAIN}"
HANG = 180  # seconds after which anything counts as hung
ADDRESSES = {f"im{i}": f"192.0.2.{i}" for i in (1, 2, 3)}


def shell(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


def create_network() -> None:
    shell("""mount -t tmpfs tmpfs /run
        ip link add lan type bridge
        ip address add 192.0.2.254/24 dev lan
        ip link set lan up
        ip link set lo up""")


def own_cgroups() -> list[Path]:
    """Returns this process's cgroups in the hierarchies in which systemd tracks services."""
    root = Path("/sys/fs/cgroup")
    mounts = {"": root} if (root / "cgroup.procs").exists() else {"": root / "unified", "name=systemd": root / "systemd"}
    lines = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    return [mounts[kind] / path[1:] for _, kind, path in lines if kind in mounts and mounts[kind].exists()]


class Host:
    def __init__(self, name: str, image: Path, work: Path, backups: Path | None = None) -> None:
        self.name, self.work, self.root = name, work, work / name
        self.binds = f"--bind-ro '{work}:/mnt'" + (f" --bind '{backups}:/srv/backups'" if backups else "")
        self.console = work / f"{name}.log"
        self.cgroups = [parent / f"muster-{os.getpid()}-{name}" for parent in own_cgroups()]
        self.nspawn: subprocess.Popen[bytes] | None = None

        shell(f"""cp -a '{image}' '{self.root}'
            ip netns add {name}
            ip link add {name} type veth peer name eth0 netns {name}
            ip link set {name} master lan up
            ip -n {name} address add {ADDRESSES[name]}/24 dev eth0
            ip -n {name} link set eth0 up""")
        self.write("/etc/hostname", name)
        self.write("/etc/resolv.conf", "")
        self.write("/etc/hosts", "".join(f"{ip} {host}.{DOMAIN} {host}\n" for host, ip in ADDRESSES.items()))

    def write(self, path: str, text: str) -> None:
        file = self.root / path[1:]
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    def init(self) -> int | None:
        """Returns the PID of the container's systemd."""
        if self.nspawn is None or self.nspawn.poll() is not None:
            return None
        found = subprocess.run(["pgrep", "-P", str(self.nspawn.pid), "-x", "systemd"], capture_output=True, check=False)
        return int(found.stdout) if found.stdout else None

    def power_on(self) -> subprocess.Popen[bytes]:
        # Without a cgroup each, the containers would take each other's services for their own.
        script = "".join(f"mkdir '{group}'; echo $$ >'{group}/cgroup.procs'; " for group in self.cgroups)
        script += f"""exec systemd-nspawn --quiet --boot --directory '{self.root}' --register=no --keep-unit \
            --link-journal=no --resolv-conf=off --console=passive --network-namespace-path /run/netns/{self.name} \
            {self.binds}"""
        with self.console.open("w") as log:
            return subprocess.Popen(["sh", "-ec", script], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    async def boot(self) -> None:
        """Returns when every unit has started or failed."""
        self.nspawn = self.power_on()
        while not self.init():
            assert self.nspawn.poll() is None, f"systemd-nspawn cannot boot {self.name}: {self.console.read_text()}"
            await asyncio.sleep(0.2)
        await self.until("systemctl is-system-running | grep -E 'running|degraded'")

    async def shut_down(self) -> None:
        init = self.init()
        assert init and self.nspawn, f"{self.name} is not running"
        os.kill(init, signal.SIGRTMIN + 4)  # systemctl poweroff
        await asyncio.to_thread(self.nspawn.wait, HANG)
        self.power_off()

    def power_off(self) -> None:
        if init := self.init():
            os.kill(init, signal.SIGKILL)
        if self.nspawn:
            self.nspawn.wait(HANG)

        for group in self.cgroups:
            for directory, _, _ in os.walk(group, topdown=False):
                os.rmdir(directory)

    async def run(self, script: str) -> str:
        """Runs a shell script as root, which must succeed."""
        done = await asyncio.to_thread(
            subprocess.run, ["nsenter", "--all", "--target", str(self.init()), "sh", "-ec", script],
            env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}, input="", text=True, capture_output=True, timeout=HANG)
        assert done.returncode == 0, f"{self.name}: {script}: status {done.returncode}: {done.stdout}{done.stderr}"
        return done.stdout.strip()

    async def until(self, condition: str) -> None:
        await self.run(f"until {condition}; do sleep 1; done")

    async def shows(self, script: str, text: str) -> None:
        output = await self.run(script)
        assert text in output, f"{self.name}: {script}: no {text!r} in {output!r}"
