// Debian machines as containers: each boots its own systemd from a copy-on-write view of the Debian root, with its own
// host name, processes, mounts and network. Their bridges `br0` are joined by a switch that leads nowhere else.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { type Ran, until } from '../../../e2e/support/real-cluster.ts';
import {
  eventually,
  execute,
  here,
  loginEnvironment,
  Machine,
  mountRoot,
  type Release,
} from './machine.ts';

/** The exit status with which systemd-nspawn asks to be started again. */
const rebootStatus = 133;

function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/** The folder of this process's own cgroup in the version 2 hierarchy. */
function ownCgroup(): string {
  const [, mount] = /^\S+ (\S+) cgroup2 /m.exec(read('/proc/mounts')) ?? [];
  const [, path] = /^0::(.*)/m.exec(read('/proc/self/cgroup')) ?? [];
  if (mount === undefined || path === undefined) throw new Error('the tests need cgroup version 2');
  return join(mount, path);
}

export class Container extends Machine {
  readonly name: string;
  readonly netns: string;
  readonly #folder: string;
  readonly #release: Release;
  readonly #shared: string;
  readonly #cgroup: string;
  #nspawn: ChildProcess | null = null;
  #rebooting: Promise<void> | null = null;

  constructor(name: string, release: Release, shared: string) {
    super();
    this.name = name;
    this.netns = `${basename(shared)}-${name}`;
    this.#folder = `${shared}-${name}`;
    this.#release = release;
    this.#shared = shared;
    this.#cgroup = join(ownCgroup(), this.netns);
  }

  async boot(): Promise<void> {
    // systemd-nspawn gets a cgroup tree, a process 1 and a /run of its own, so that it leaves the machine's alone.
    const script = `${mountRoot(this.#folder, this.#release)}
      echo ${this.name} >${this.#folder}/root/etc/hostname
      mount -t cgroup2 none /sys/fs/cgroup
      mount -t tmpfs none /run
      exec systemd-nspawn --quiet --boot --directory=${this.#folder}/root --machine=${this.name} \
        --register=no --keep-unit --console=read-only --resolv-conf=off --timezone=off --link-journal=no \
        --network-namespace-path=/proc/self/ns/net --capability=CAP_NET_ADMIN --bind-ro=${this.#shared}:/mnt`;
    mkdirSync(this.#cgroup);
    const enter = `echo $$ >${this.#cgroup}/cgroup.procs
      exec nsenter --net=/run/netns/${this.netns} unshare --mount --cgroup --pid --fork --mount-proc sh -ec "$0"`;
    // Without a system call filter, as on a real machine.
    const env = { ...process.env, SYSTEMD_SECCOMP: '0', SYSTEMD_NSPAWN_UNIFIED_HIERARCHY: '1' };
    const nspawn = spawn('sh', ['-ec', enter, script], {
      env,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    this.#nspawn = nspawn;
    nspawn.once('exit', (status) => {
      if (status === rebootStatus) this.#rebooting = this.cutPower().then(() => this.boot());
    });
    let complaint = '';
    nspawn.stderr.on('data', (text) => (complaint += text));
    await eventually(`${this.name} has booted`, async () => {
      if (nspawn.exitCode !== null) throw new Error(`${this.name} did not boot: ${complaint}`);
      return /running|degraded/.test((await this.run('systemctl is-system-running')).out);
    });
  }

  async run(script: string): Promise<Ran> {
    const [init = ''] = read(join(this.#cgroup, 'payload/init.scope/cgroup.procs')).split('\n');
    if (init === '') return { status: 1, out: '', err: `${this.name} is off` };
    const enter = ['--target', init, '--mount', '--uts', '--ipc', '--net', '--pid', '--cgroup'];
    // A shell forks in nsenter's place. A shutdown stops all processes for a moment, and nsenter would then stop itself for good.
    const fork = ['--no-fork', 'sh', '-c', '"$@"; exit', 'sh'];
    return execute(
      'nsenter',
      ...enter,
      ...fork,
      'env',
      '-i',
      ...loginEnvironment,
      'sh',
      '-ec',
      script,
    );
  }

  /** The container's QEMU processes, by their pids outside of it. */
  guestPids(): number[] {
    return readdirSync('/proc')
      .filter((pid) => read(`/proc/${pid}/comm`).startsWith('holdfast:'))
      .filter((pid) => read(`/proc/${pid}/cgroup`).includes(`/${this.netns}/`))
      .map(Number);
  }

  /** Kills all of its processes at once. Its files stay. */
  async cutPower(): Promise<void> {
    if (!existsSync(this.#cgroup)) return;
    const nspawn = this.#nspawn;
    const isRunning = nspawn !== null && nspawn.exitCode === null && nspawn.signalCode === null;
    const ended = isRunning ? once(nspawn, 'exit') : null;
    await here.sh(`echo 1 >${this.#cgroup}/cgroup.kill`);
    await ended;
    await until(`${this.name} is off`, () =>
      read(join(this.#cgroup, 'cgroup.events')).includes('populated 0'),
    );
    await here.sh(`find ${this.#cgroup} -type d -delete`);
  }

  /** Shuts its operating system down. */
  async powerOff(): Promise<void> {
    await this.run('systemctl poweroff --no-block'); // the shutdown may end this shell
    await eventually(`${this.name} has shut down`, async () => this.#nspawn?.exitCode !== null);
    await this.cutPower();
  }

  async remove(): Promise<void> {
    await this.#rebooting?.catch(() => undefined);
    await this.cutPower();
    await here.run(`ip netns delete ${this.netns}`);
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

export class Containers {
  /** Every container sees this folder at /mnt. */
  readonly shared = mkdtempSync(join(tmpdir(), 'holdfast-test-'));
  /** The network namespace of the switch, whose address is 192.0.2.9. */
  readonly switch = basename(this.shared);
  readonly #all: Container[] = [];

  /** The container is off. The nth one has the address 192.0.2.n. */
  define(name: string, release: Release): Container {
    const container = new Container(name, release, this.shared);
    this.#all.push(container);
    return container;
  }

  async bootAll(): Promise<void> {
    // An interrupted run leaves its empty cgroups behind.
    await here.run(`for old in ${ownCgroup()}/holdfast-test-*; do
      ! grep -q 'populated 0' "$old/cgroup.events" || find "$old" -type d -delete
    done`);
    await here.sh(`chmod 755 ${this.shared}
      ip netns add ${this.switch}
      ip -n ${this.switch} link add switch up type bridge
      ip -n ${this.switch} address add 192.0.2.9/24 dev switch`);
    for (const [index, { name, netns }] of this.#all.entries()) {
      await here.sh(`ip netns add ${netns}
        ip -n ${this.switch} link add ${name} up master switch type veth peer eth0 netns ${netns}
        ip -n ${netns} link add br0 up address 02:00:00:00:00:0${index + 1} type bridge
        ip -n ${netns} link set eth0 up master br0
        ip -n ${netns} link set lo up
        ip -n ${netns} address add 192.0.2.${index + 1}/24 dev br0`);
    }
    await Promise.all(this.#all.map((container) => container.boot()));
  }

  onSwitch(command: string): Promise<string> {
    return here.sh(`ip netns exec ${this.switch} timeout 20 ${command}`);
  }

  async removeAll(): Promise<void> {
    await Promise.all(this.#all.map((container) => container.remove()));
    await here.run(`ip netns delete ${this.switch}`);
    rmSync(this.shared, { recursive: true, force: true });
  }
}
