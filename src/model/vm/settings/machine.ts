// The settings of a VM's virtual machine: its type, its processor and its optional devices.

import { zoneNamed } from '../../calendar/local-time.ts';
import { basicCpuModels, cpuModelPattern } from '../../cpu/cpu.ts';
import { canonicalFlags, cpuFlagPattern, maxCpuFlags } from '../../cpu/flags.ts';
import { limits } from '../../limits.ts';
import { maxDevicesPerBus, passthroughNeed, requestPattern } from '../../passthrough/requests.ts';
import { cpusOf, guestDevicesNeed, guestSystems, type Topology } from '../machine-settings.ts';
import { hugepagesProblem } from './hugepages.ts';
import { maxNumaNodes, numaProblem } from './numa.ts';
import { flag, type SettingTable, type VmShape } from './setting.ts';

const hardware = { applies: 'start', copy: 'kept', isHardware: true } as const;
const machine = {
  need: guestDevicesNeed,
  applies: 'start',
  copy: 'kept',
} as const;
const passed = {
  type: {
    kind: 'list',
    item: {
      kind: 'text',
      pattern: requestPattern,
      description: 'a device pool, as `POOL` or `POOL:optional`',
    },
    maxItems: maxDevicesPerBus,
    description: `a list of at most ${maxDevicesPerBus} device pools`,
  },
  default: [],
  need: passthroughNeed,
  copy: 'kept',
  defaultText: 'none',
} as const;

const maximumField = {
  part: 'devices',
  placeholder: 'No hot-plug',
  hint: 'The running guest can grow to this.',
} as const;

export const machineSettings = {
  machineType: {
    type: {
      kind: 'text',
      pattern: '^pc-q35-[A-Za-z0-9.]{1,32}$',
      description: 'a versioned q35 machine type such as pc-q35-7.2',
    },
    ...hardware,
    isChosen: true,
    meaning: 'QEMU machine type. The VM runs only on hosts that offer it.',
    defaultText: 'the newest that all online hosts have',
    option: '--machine-type <type>',
    help: 'QEMU machine type, such as pc-q35-7.2 (default: the newest that every host has)',
    changeHelp: 'QEMU machine type, such as pc-q35-7.2',
    shownAs: 'machine type',
  },
  cpuModel: {
    type: {
      kind: 'text',
      pattern: cpuModelPattern,
      knownValues: basicCpuModels,
      description: 'a CPU model such as auto, host, x86-64-v3 or EPYC-Rome-v2',
    },
    ...hardware,
    isChosen: true,
    meaning: 'CPU model of the guest. The VM runs only on hosts that offer it.',
    defaultText: '`auto`: the best that all hosts can run, with their mitigation flags',
    option: '--cpu-model <model>',
    help: 'CPU model: auto (the best that every host can run), host, or one from `host show`, such as x86-64-v3',
    shownAs: 'CPU model',
  },
  cpuFlags: {
    type: {
      kind: 'list',
      item: {
        kind: 'text',
        pattern: cpuFlagPattern,
        description: 'a CPU flag with its sign, such as +pcid or -hle',
      },
      maxItems: maxCpuFlags,
      description: `a list of at most ${maxCpuFlags} CPU flags`,
    },
    default: [],
    normalise: canonicalFlags,
    ...hardware,
    meaning: 'Flags to add to the CPU model or to remove from it.',
    option: '--cpu-flags <flags>',
    help: 'flags to add to the CPU model or to remove from it, such as +vmx,-hle',
    changeHelp: 'turn CPU flags on or off, such as +vmx,-hle; its other flags stay',
    shownAs: 'CPU flags',
    form: { part: 'cpu', label: 'CPU flags', hint: 'To add or remove, such as +vmx, -hle.' },
  },
  os: {
    type: { kind: 'choice', choices: guestSystems },
    default: 'linux',
    ...machine,
    meaning:
      'Operating system of the guest. `windows` gets a clock in local time, its vCPUs in one socket, and Hyper-V enlightenments under KVM.',
    option: '--os <system>',
    help: 'operating system of the guest; windows gets a local-time clock and Hyper-V enlightenments',
    shownAs: 'OS',
    form: {
      part: 'system',
      label: 'Operating system',
      choices: { linux: 'Linux', windows: 'Windows', other: 'Other' },
    },
  },
  timeZone: {
    type: {
      kind: 'text',
      pattern: '^[A-Za-z][A-Za-z0-9_+/-]{0,63}$',
      description: 'a time zone such as Europe/Berlin',
    },
    problem: (name: string): string | null =>
      zoneNamed(name) === null ? `there is no time zone ${name}` : null,
    feature: 'timeZone',
    applies: 'start',
    copy: 'kept',
    meaning:
      "The guest's hardware clock starts with the local time of this zone, as Windows expects. Linux expects UTC.",
    defaultText: "UTC, and for Windows the zone of the VM's host",
    option: '--time-zone <zone>',
    help: 'time zone of the hardware clock, such as Europe/Berlin, for a guest that keeps it in local time',
    shownAs: 'time zone',
    form: {
      part: 'devices',
      label: 'Time zone of the clock',
      hint: 'For Windows: the zone that it is set to, such as Europe/Berlin. Empty: that of its host.',
    },
  },
  uuid: {
    type: {
      kind: 'text',
      pattern: '^[0-9A-Fa-f]{8}(-[0-9A-Fa-f]{4}){3}-[0-9A-Fa-f]{12}$',
      description: 'a UUID such as 3f2504e0-4f89-41d3-9a0c-0305e82c3301',
    },
    normalise: (uuid: string): string => uuid.toLowerCase(),
    ...machine,
    copy: 'identity',
    isChosen: true,
    meaning: 'The SMBIOS UUID. One that another VM has is refused.',
    defaultText: "the VM's id",
    option: '--uuid <uuid>',
    help: "SMBIOS UUID; without it, the VM's id",
    shownAs: 'UUID',
  },
  topology: {
    type: { kind: 'topology', description: '`sockets`, `cores` and `threads`' },
    normalise({ sockets = 1, cores = 1, threads = 1 }: Partial<Topology>): Topology {
      return { sockets, cores, threads };
    },
    ...machine,
    meaning: 'CPU topology. Its product is the number of vCPUs, so `cpus` can be left out.',
    changeMeaning: 'Keys that are absent stay as they are. Null removes the topology.',
    option: '--topology <topology>',
    help: 'CPU topology, such as sockets=1,cores=4,threads=2; it sets the number of vCPUs',
    shownAs: 'topology',
  },
  numaNodes: {
    type: { kind: 'count', min: 1, max: maxNumaNodes },
    default: 1,
    problem: numaProblem,
    ...machine,
    need: 'numa-nodes',
    meaning:
      'The guest sees this many NUMA nodes on every host, each with an equal part of its vCPUs and memory.',
    option: '--numa-nodes <number>',
    help: 'give a guest that is wider than one socket this many NUMA nodes of its own',
    changeHelp: 'number of NUMA nodes that the guest sees',
    shownAs: 'NUMA nodes',
    form: {
      part: 'devices',
      label: 'NUMA nodes',
      hint: 'For a guest that is wider than one socket of its hosts.',
    },
  },
  maxCpus: {
    type: { kind: 'count', min: 1, max: limits.maxCpus },
    problem(count: number, { topology }: VmShape): string | null {
      const perSocket = cpusOf({ ...topology, sockets: 1 });
      if (count % perSocket === 0) return null;
      return `expected a multiple of ${perSocket}, the vCPUs of one socket, found ${count}`;
    },
    ...machine,
    meaning: 'vCPUs can be added to the running guest up to this number.',
    option: '--max-cpus <number>',
    help: 'let the running guest grow to this many vCPUs',
    shownAs: 'max CPUs',
    form: { ...maximumField, label: 'Maximum vCPUs' },
  },
  maxMemoryBytes: {
    type: { kind: 'memory' },
    ...machine,
    meaning: 'Memory can be added to the running guest up to this size.',
    option: '--max-memory <size>',
    help: 'let the running guest grow to this much memory',
    shownAs: 'max memory',
    form: { ...maximumField, label: 'Maximum memory' },
  },
  swapBytes: {
    type: { kind: 'memory' },
    problem: (_: number, { os }: VmShape): string | null =>
      os === 'windows' ? 'Windows cannot use the swap of Linux; give it a scratch disk' : null,
    ...machine,
    need: 'swap',
    meaning:
      'Size of a swap disk for a Linux guest, with the label `holdfast-swap`. It has one replica, and is made anew at each start. A guest with cloud-init settings uses it by itself.',
    option: '--swap <size>',
    help: 'give a Linux guest this much swap, on a disk that is made anew at each start',
    shownAs: 'swap',
    form: {
      part: 'devices',
      label: 'Swap',
      placeholder: 'None',
      hint: 'For Linux. It is made anew at each start, and cloud-init turns it on.',
    },
  },
  balloon: {
    type: flag,
    default: false,
    ...machine,
    meaning:
      'Add a virtio balloon, through which the guest reports its use of memory. It is never inflated.',
    option: '--balloon',
    help: 'add a balloon device, through which the guest reports its use of memory',
    changeHelp: 'whether it has a balloon device, for memory statistics',
    shownAs: 'balloon',
    form: {
      part: 'devices',
      label: 'Balloon device',
      hint: 'The guest reports its use of memory. No memory is taken from it.',
    },
  },
  watchdog: {
    type: flag,
    default: false,
    ...machine,
    meaning:
      'Add an i6300esb watchdog. A guest that lets it expire counts as hung; see `whenHung`.',
    option: '--watchdog',
    help: 'add a watchdog device; a guest that lets it expire counts as hung',
    changeHelp: 'whether it has a watchdog device',
    shownAs: 'watchdog',
    form: {
      part: 'devices',
      label: 'Watchdog',
      hint: 'A guest that lets it expire counts as hung.',
    },
  },
  hugepages: {
    type: flag,
    default: false,
    problem: hugepagesProblem,
    ...machine,
    need: 'hugepages',
    meaning:
      "Back the guest's memory with huge pages of 2 MiB. The VM runs only on a host that has enough of them free.",
    option: '--hugepages',
    help: "back its memory with huge pages from its host's pool",
    changeHelp: "whether huge pages from its host's pool back its memory",
    shownAs: 'huge pages',
    form: {
      part: 'devices',
      label: 'Huge pages',
      hint: 'For large databases. The VM runs only on a host that has enough of them free.',
    },
  },
  smallSectors: {
    type: flag,
    default: false,
    ...machine,
    need: 'small-sectors',
    meaning:
      'The disks report physical sectors of 512 bytes instead of 4096, as on most other hypervisors. An import sets it.',
    option: '--small-sectors',
    help: 'let its disks report physical sectors of 512 bytes instead of 4096',
    changeHelp: 'whether its disks report physical sectors of 512 bytes instead of 4096',
    shownAs: 'small sectors',
    form: {
      part: 'devices',
      label: 'Small sectors',
      hint: 'The disks report physical sectors of 512 bytes instead of 4096. Some databases depend on the size.',
    },
  },
  scsiPerDisk: {
    type: flag,
    default: false,
    ...machine,
    need: 'scsi-per-disk',
    meaning:
      'Each SCSI disk has a controller of its own, so that the disks can use several I/O threads. That needs QEMU 8.2.2 or later.',
    option: '--scsi-per-disk',
    help: 'give each SCSI disk a controller of its own, so that the disks can use several I/O threads',
    changeHelp: 'whether each SCSI disk has a controller of its own',
    shownAs: 'SCSI controller per disk',
    form: {
      part: 'devices',
      label: 'SCSI controller per disk',
      hint: 'Busy SCSI disks can then use several I/O threads, from QEMU 8.2.2 on. The guest finds its disks at new places.',
    },
  },
  pci: {
    ...passed,
    applies: 'start',
    meaning:
      'The guest gets one PCI device from each of these pools. With `:optional` the VM also starts without it.',
    changeMeaning: 'Replaces all PCI devices.',
    option: '--pci <pool>',
    help: 'give it a PCI device from this pool, as POOL or POOL:optional (repeatable)',
    changeHelp: 'replace all its PCI devices, as POOL or POOL:optional (repeatable)',
    shownAs: 'PCI devices',
  },
  usb: {
    ...passed,
    applies: 'now',
    meaning:
      'The guest gets one USB device from each of these pools. With `:optional` the VM also starts without it.',
    changeMeaning: 'Replaces all USB devices. A running guest gets them at once.',
    option: '--usb <pool>',
    help: 'give it a USB device from this pool, as POOL or POOL:optional (repeatable)',
    changeHelp: 'replace all its USB devices, as POOL or POOL:optional (repeatable)',
    shownAs: 'USB devices',
  },
} as const satisfies SettingTable;
