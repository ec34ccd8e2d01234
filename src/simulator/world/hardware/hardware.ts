// What `cluster qualify` finds on a simulated machine, and the faults that a test can plant there. A machine has it only if
// a test or a scenario asks for it: the probes of guest networks add messages, which would change the schedule of every seed.

import { mainDeviceName } from '../../../model/device.ts';
import { append } from '../../../model/primitives/multimap.ts';
import { pause } from '../../../ports/clock.ts';
import type { ProbeFrame, ProbePorts } from '../../../ports/hypervisor/probe-ports.ts';
import type { DeviceSpeed, DoctorFinding, MachineTests } from '../../../ports/machine-tests.ts';
import type { HostPorts } from '../../../ports/ports.ts';
import type { VirtualDisk } from '../disk/disk.ts';
import { VirtualHostNetwork } from '../host-network.ts';
import type { Machine } from '../machine.ts';
import type { Process } from '../process.ts';
import type { World } from '../world.ts';
import { exerciseConsoles, type GuestFault } from './exercise.ts';
import { flush, flushMs, openTestFile } from './test-files.ts';

const prefix = 'qualify-';
const passedChecks = ['daemon', 'kvm', 'qemu', 'file-system', 'fsync', 'clock'];

/** A device is made slow, full or broken on its `VirtualDisk`, and a port slow on its `VirtualNetwork`. */
export class VirtualHardware {
  /** Names of the devices that ignore flushes. Only the files of power tests suffer from that. */
  readonly lyingDevices = new Set<string>();
  /** The VLANs that its switch port does not carry. */
  readonly missingVlans = new Set<number>();
  /** The VLANs that its switch does not pass to other switches. Machines that have the same set share a switch. */
  localVlans: ReadonlySet<number> = new Set();
  /** What `doctor` finds, besides some checks that pass. */
  readonly findings: DoctorFinding[] = [];
  compressedBytesPerSecond = 90e6;
  /** Of its interfaces. */
  mtu = 1500;
  /** The largest ping or probe that its switch ports pass. */
  switchMtu = 9000;
  /** Of the test guests that run here. */
  guestFault: GuestFault | null = null;
  /** The content of the file of reports. */
  reports: string | null = null;
  readonly #machine: Machine;
  readonly #world: World;
  /** The probes that have arrived, by bridge. */
  readonly #frames = new Map<string, ProbeFrame[]>();

  /** It takes effect with the machine's next daemon. */
  constructor(machine: Machine, world: World) {
    this.#machine = machine;
    this.#world = world;
    machine.hardware = this;
    if (machine.hostNetwork === null) void new VirtualHostNetwork(machine, world);
    const bridges = [...new Set(['br0', ...machine.capabilities.bridges])];
    const offer = { bridges, vlanBridges: bridges, bootImages: ['counter'] };
    machine.capabilities = { ...machine.capabilities, ...offer };
  }

  /** The runs that have files on the devices that are there. */
  get leftovers(): string[] {
    const names = this.#mounted().flatMap(({ files }) => [...files.keys()]);
    return [...new Set(names)].flatMap((it) =>
      it.startsWith(prefix) ? it.slice(prefix.length) : [],
    );
  }

  ports(process: Process): Partial<HostPorts> {
    const network = this.#machine.hostNetwork?.(process);
    return {
      machineTests: this.#tests(process),
      consoles: exerciseConsoles(this.#machine, this.#world.time, () => this.guestFault),
      probePorts: this.#probePorts(),
      ...(network && {
        hostNetwork: {
          ...network,
          reaches: async (ip, mtu) => this.#pings(ip, mtu) ?? network.reaches(ip, mtu),
        },
      }),
    };
  }

  #mounted(): VirtualDisk[] {
    return this.#machine.disks.filter((disk) => !disk.isPulled && !disk.isFailed);
  }

  #carries(size = 0): boolean {
    return this.#machine.isPowered && size <= Math.min(this.mtu, this.switchMtu);
  }

  /** Null: no member has this address. */
  #pings(address: string, size?: number): boolean | null {
    const { machines, storageNetwork, haNetwork } = this.#world;
    const to = machines.find(({ member }) =>
      [member.storageAddress, member.haAddress].includes(address),
    );
    if (!(to?.hardware instanceof VirtualHardware)) return null;
    const network = address === to.member.haAddress ? haNetwork : storageNetwork;
    const { name } = this.#machine;
    const isCut = network.isCut(name, to.name) || network.isCut(to.name, name);
    return !isCut && this.#carries(size) && to.hardware.#carries(size);
  }

  #probePorts(): ProbePorts {
    let wanted: ReadonlyMap<string, readonly number[]> = new Map();
    return {
      want(vlans) {
        wanted = vlans;
      },
      vlansOf: (bridge) => wanted.get(bridge) ?? [],
      mtuOf: () => this.mtu,
      send: (bridge, to, frame) => {
        const other = this.#world.machine(to).hardware;
        const passes = (it: VirtualHardware) =>
          it.#carries(frame.mtu) && !it.missingVlans.has(frame.vlan);
        if (!(other instanceof VirtualHardware && passes(this) && passes(other))) return;
        const switches = new Set([this.localVlans, other.localVlans]);
        if (switches.size === 1 || ![...switches].some((it) => it.has(frame.vlan)))
          append(other.#frames, bridge, frame);
      },
      receive: (bridge) => ({
        frames: this.#frames.get(bridge)?.splice(0) ?? [],
        isComplete: true,
      }),
    };
  }

  #tests(process: Process): MachineTests {
    const machine = this.#machine;
    const diskOf = (name: string) =>
      (name === mainDeviceName ? machine : machine.device(name)).disk;
    const later = <Result>(act: () => Result | Promise<Result>) => pause(process, 100).then(act);
    const passed = passedChecks.map(
      (check) => ({ check, status: 'ok', text: 'fine', fix: null }) as const,
    );
    return {
      bootId: `boot-${machine.boots}`,
      reports: {
        read: () => flush(machine.disk, process).then(() => this.reports),
        write: async (content) => {
          await flush(machine.disk, process);
          if (machine.disk.isFull) throw new Error('no space left on device');
          this.reports = content;
        },
      },
      hardware: async () => ({
        machine: 'Simulated server',
        firmware: '1.0 (2026-01-01)',
        processor: 'Simulated processor',
        cpus: machine.cpus,
        memoryBytes: machine.memoryBytes,
        cards: ['simulated, 10 Gbit/s'],
      }),
      modelOf: async ({ model }) => ({ model, firmware: '1.0', writeCache: 'write back' }),
      doctor: () => later(() => [...passed, ...this.findings]),
      measureProcessor: () => later(() => this.compressedBytesPerSecond),
      measureDevice: (device) => later(() => measure(diskOf(device), process)),
      route: async (ip) => ({ ip, mtu: this.mtu, roundTripMs: this.#pings(ip) ? 0.4 : null }),
      openFile: (run, device, create) => {
        const lies = () => this.lyingDevices.has(device);
        return openTestFile(diskOf(device), process, { name: prefix + run, create, lies });
      },
      repositoryPath: (run) => `/${prefix}${run}`,
      leftovers: () => later(() => this.leftovers),
      remove: (run) => later(() => this.#remove(prefix + run)),
    };
  }

  #remove(name: string): void {
    for (const disk of this.#mounted()) {
      const file = disk.files.get(name);
      if (file !== undefined) disk.removed(file);
      disk.files.delete(name);
    }
  }
}

async function measure(disk: VirtualDisk, process: Process): Promise<DeviceSpeed> {
  await flush(disk, process);
  const ms = flushMs + disk.slowerByMs;
  return {
    writeBytesPerSecond: Math.round(4e9 / (2 + ms)),
    readBytesPerSecond: Math.round(4e9 / (1 + ms)),
    writesPerSecond: Math.round(16_000 / ms),
    flushMs: ms,
    longestFlushMs: 2 * ms,
  };
}
