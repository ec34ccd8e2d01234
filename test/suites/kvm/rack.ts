// Three machines of one host each, with their data drives and a switch, and the faults that these can have. The switch and the
// machines' QEMUs are in a network namespace that has no route out.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { here } from '../package/support/machine.ts';
import { KvmMachine } from './kvm-machine.ts';

export const storageMtu = 9000;
export const serialPrefix = 'ZX81SERIAL';

const namespace = `holdfast-rack-${process.pid}`;
const networks = [
  { name: 'storage', mtu: storageMtu },
  { name: 'trunk', mtu: 1500 },
];

/** nbdkit's cache stands for that of the drive, and is lost with the process. A flush empties it, unless it is `unsafe`.
 * QEMU's NVMe drive ignores FUA, so with `writeback` it would lose the last commit of the file system. */
const bays = {
  a: { device: '-device virtio-scsi-pci -device scsi-hd,rotation_rate=1', cache: 'writeback' },
  b: { device: '-device nvme', cache: 'writethrough' },
};
type Bay = keyof typeof bays;
type Behaviour = 'honest' | 'slow' | 'lying';

class Drive {
  readonly name: string;
  readonly image: string;
  behaviour: Behaviour = 'honest';
  #nbdkit: ChildProcess | null = null;
  readonly #bay: (typeof bays)[Bay];

  constructor(folder: string, host: string, bay: Bay) {
    this.name = `${host}-${bay}`;
    this.image = join(folder, this.name);
    this.#bay = bays[bay];
  }

  get hardware(): string[] {
    const server = `server.type=unix,server.path=${this.image}.sock,reconnect-delay=60`;
    return [
      ...['-blockdev', `driver=nbd,node-name=${this.name},${server}`],
      ...`${this.#bay.device},drive=${this.name},serial=${serialPrefix}${this.name}`.split(' '),
    ];
  }

  async powerOn(): Promise<void> {
    const [socket, ready] = [`${this.image}.sock`, `${this.image}.pid`];
    for (const file of [socket, ready]) rmSync(file, { force: true });
    const cache = this.behaviour === 'lying' ? 'unsafe' : this.#bay.cache;
    // Without delays, a drive's speed would be that of the emulator, which varies by more than a qualification allows.
    const delays = `delay-read=40ms delay-write=${this.behaviour === 'slow' ? 400 : 6}ms`;
    // The image stands for the medium, so `fua` keeps flushes from this machine's drive, whose speed varies.
    const options = `--exit-with-parent --unix ${socket} --pidfile ${ready} --filter=delay --filter=cache --filter=fua
      file ${this.image} fuamode=discard cache=${cache} ${delays}`;
    this.#nbdkit = spawn('nbdkit', options.split(/\s+/), { stdio: 'inherit' });
    while (!existsSync(ready)) {
      if (this.#nbdkit.exitCode !== null) throw new Error('nbdkit has ended');
      await sleep(100);
    }
  }

  async cutPower(): Promise<void> {
    if (this.#nbdkit?.kill('SIGKILL') === true) await once(this.#nbdkit, 'exit');
  }
}

class Server {
  readonly name: string;
  readonly machine: KvmMachine;
  readonly drives: Readonly<Record<Bay, Drive>>;

  constructor(folder: string, number: number) {
    const name = `h${number}`;
    this.name = name;
    this.drives = { a: new Drive(folder, name, 'a'), b: new Drive(folder, name, 'b') };
    // Without `vnet_hdr=off`, TCP would cross the switch unsegmented, whatever the MTU of a port.
    const cards = networks.flatMap(({ name: id }, index) => [
      ...['-netdev', `tap,id=${id},ifname=${id}-${name},script=no,downscript=no,vnet_hdr=off`],
      ...['-device', `virtio-net-pci,netdev=${id},mac=52:54:00:09:0${index}:0${number}`],
    ]);
    const hardware = [...cards, ...Object.values(this.drives).flatMap((it) => it.hardware)];
    this.machine = new KvmMachine({ hostName: name, namespace, hardware });
  }

  async powerOn(): Promise<void> {
    for (const drive of Object.values(this.drives)) await drive.powerOn();
    await this.machine.boot();
  }

  async cutPower(): Promise<void> {
    await Promise.all([this.machine, ...Object.values(this.drives)].map((it) => it.cutPower()));
  }

  /** The freeze empties the cache of a drive that does not lie. QEMU connects to the new nbdkit by itself. */
  async makeDrive(bay: Bay, behaviour: Behaviour): Promise<void> {
    const drive = this.drives[bay];
    await this.machine.sh(`fsfreeze --freeze /mnt/data-${bay}
      sync "$(findmnt --noheadings --output SOURCE /mnt/data-${bay})"`);
    await drive.cutPower();
    drive.behaviour = behaviour;
    await drive.powerOn();
    await this.machine.sh(`fsfreeze --unfreeze /mnt/data-${bay}`);
  }

  async setStoragePortMtu(mtu: number): Promise<void> {
    await here.sh(`ip -netns ${namespace} link set storage-${this.name} mtu ${mtu}`);
  }

  /** By the bytes of the tag, because not every kernel's bridge can filter VLANs. */
  async dropVlan(vlan: number): Promise<void> {
    const rule = `"trunk-${this.name}" @ll,96,16 0x8100 @ll,116,12 ${vlan} drop`;
    await here.sh(`ip netns exec ${namespace} nft 'table bridge ${this.name} {
      chain vlans { type filter hook forward priority 0; iifname ${rule}; oifname ${rule}; }
    }'`);
  }

  async passAllVlans(): Promise<void> {
    await here.sh(`ip netns exec ${namespace} nft delete table bridge ${this.name}`);
  }
}

export class Rack {
  readonly #folder = mkdtempSync(join(tmpdir(), 'holdfast-test-'));
  readonly servers = [
    new Server(this.#folder, 1),
    new Server(this.#folder, 2),
    new Server(this.#folder, 3),
  ] as const;

  async install(): Promise<void> {
    await this.#buildSwitch();
    const [first, ...others] = this.servers;
    await first.machine.install('separate');
    for (const { machine } of others) await machine.installLike(first.machine);
    for (const drive of this.servers.flatMap(({ drives }) => Object.values(drives)))
      renameSync(first.machine.driveImage(drive.name), drive.image);
  }

  async #buildSwitch(): Promise<void> {
    const links = networks.flatMap(({ name: bridge, mtu }) => [
      `link add ${bridge} up type bridge`,
      ...this.servers.flatMap(({ name }) => [
        `tuntap add ${bridge}-${name} mode tap`,
        `link set ${bridge}-${name} up mtu ${mtu} master ${bridge}`,
      ]),
    ]);
    // With br_netfilter, a bridge would split the packets that are too large for a port.
    await here.sh(`ip netns add ${namespace}
      ip netns exec ${namespace} sysctl --quiet --ignore net.bridge.bridge-nf-call-iptables=0
      echo '${['link set lo up', ...links].join('\n')}' | ip -netns ${namespace} -batch -`);
  }

  async remove(): Promise<void> {
    for (const { machine, drives } of this.servers) {
      await machine.remove();
      for (const drive of Object.values(drives)) await drive.cutPower();
    }
    await here.run(`ip netns delete ${namespace}`);
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
