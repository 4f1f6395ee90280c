// A virtual X display for desktop programs, with a home directory of its own.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chownSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

import { PATIENCE } from "./desk.mjs";

const user = process.getuid() === 0 ? { uid: 65534, gid: 65534 } : {}; // Gajim does not run as root

/** @param {string} name of the log file, beside the cluster's directory */
export async function desktop(name) {
  const work = dirname(dirname(process.env.CLUSTER)), home = mkdtempSync(join(tmpdir(), `${name}.`)), log = openSync(join(work, `${name}.log`), "w");
  if (user.uid) chownSync(home, user.uid, user.gid);

  const server = spawn("Xvfb", ["-displayfd", "1", "-nolisten", "tcp", "-screen", "0", "1400x1000x24"], { stdio: ["ignore", "pipe", log] });
  const [display] = await once(server.stdout, "data", { signal: AbortSignal.timeout(PATIENCE) });

  const env = {
    PATH: "/usr/bin:/bin", HOME: home, XDG_RUNTIME_DIR: home, LANG: "C.UTF-8", NO_AT_BRIDGE: "1",
    DISPLAY: `:${String(display).trim()}`, DBUS_SESSION_BUS_ADDRESS: `unix:path=${home}/bus`,
  };
  const options = { env, cwd: home, ...user };
  const bus = spawn("dbus-daemon", ["--session", "--print-address", `--address=${env.DBUS_SESSION_BUS_ADDRESS}`], { ...options, stdio: ["ignore", "pipe", log] });
  await once(bus.stdout, "data", { signal: AbortSignal.timeout(PATIENCE) });

  const children = [bus, server];
  return {
    home,
    display: env.DISPLAY,
    /** @type {(program: string, ...args: string[]) => void} */
    start(program, ...args) { children.unshift(spawn(program, args, { ...options, stdio: ["ignore", log, log] })); },
    /** @type {(program: string, ...args: string[]) => string} */
    run: (program, ...args) => execFileSync(program, args, { ...options, encoding: "utf8", stdio: "pipe", timeout: PATIENCE }),
    async close() {
      await Promise.all(children.map((child) => child.kill() && once(child, "exit")));
      rmSync(home, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}
