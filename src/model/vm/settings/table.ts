// The settings of a VM, each declared once. Schemas, options, file keys, plans, the provider's attributes, the web UI's
// form and the reference follow from this table, in its order. `setting.ts` explains the fields.

import { basicCpuModels, cpuModelPattern } from '../../cpu/cpu.ts';
import { canonicalFlags, cpuFlagPattern, maxCpuFlags } from '../../cpu/flags.ts';
import { limits } from '../../limits.ts';
import { labelRule } from '../../names.ts';
import { maxDevicesPerBus, passthroughNeed, requestPattern } from '../../passthrough/requests.ts';
import {
  cpusOf,
  guestDevicesNeed,
  guestSystems,
  maxDescriptionLength,
  maxShutdownGraceMs,
  maxTags,
  type Topology,
  tagPattern,
} from '../machine-settings.ts';
import { checkLimits, checkSyntax } from '../service-checks.ts';
import { templateNeed } from '../template.ts';
import { hugepagesProblem } from './hugepages.ts';
import type { Setting, VmShape } from './setting.ts';

const flag = { kind: 'flag' } as const;

const hardware = { applies: 'start', copy: 'kept', isHardware: true } as const;
const machine = {
  feature: 'guestDevices',
  need: guestDevicesNeed,
  applies: 'start',
  copy: 'kept',
} as const;
const maximum = { ...machine, feature: 'growth' } as const;
const label = { feature: 'labels', applies: 'now', copy: 'kept' } as const;
const check = { feature: 'serviceCheck', applies: 'now', copy: 'kept' } as const;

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
  feature: 'passthrough',
  need: passthroughNeed,
  copy: 'kept',
  defaultText: 'none',
} as const;

const maximumField = {
  part: 'devices',
  placeholder: 'No hot-plug',
  hint: 'The running guest can grow to this.',
} as const;

export const vmSettings = {
  machineType: {
    type: {
      kind: 'text',
      pattern: '^pc-q35-[A-Za-z0-9.]{1,32}$',
      description: 'a versioned q35 machine type such as pc-q35-7.2',
    },
    ...hardware,
    feature: 'machineType',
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
    feature: 'cpuModel',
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
    feature: 'cpuFlags',
    meaning: 'Flags to add to the CPU model or to remove from it.',
    option: '--cpu-flags <flags>',
    help: 'flags to add to the CPU model or to remove from it, such as +vmx,-hle',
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
    option: '--topology <topology>',
    help: 'CPU topology, such as sockets=1,cores=4,threads=2; it sets the number of vCPUs',
    shownAs: 'topology',
  },
  maxCpus: {
    type: { kind: 'count', min: 1, max: limits.maxCpus },
    problem(count: number, { topology }: VmShape): string | null {
      const perSocket = cpusOf({ ...topology, sockets: 1 });
      if (count % perSocket === 0) return null;
      return `expected a multiple of ${perSocket}, the vCPUs of one socket, found ${count}`;
    },
    ...maximum,
    meaning: 'vCPUs can be added to the running guest up to this number.',
    option: '--max-cpus <number>',
    help: 'let the running guest grow to this many vCPUs',
    shownAs: 'max CPUs',
    form: { ...maximumField, label: 'Maximum vCPUs' },
  },
  maxMemoryBytes: {
    type: { kind: 'memory' },
    ...maximum,
    meaning: 'Memory can be added to the running guest up to this size.',
    option: '--max-memory <size>',
    help: 'let the running guest grow to this much memory',
    shownAs: 'max memory',
    form: { ...maximumField, label: 'Maximum memory' },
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
    feature: 'hugepages',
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
  freeze: {
    type: flag,
    default: true,
    feature: 'freezeOff',
    applies: 'now',
    copy: 'kept',
    meaning:
      'Have the guest agent freeze the file systems for a backup, snapshot or clone. Without that, the copy is as after a power cut.',
    option: '--freeze',
    help: 'whether backups, snapshots and clones freeze its file systems (default: yes)',
    changeHelp: 'whether backups, snapshots and clones freeze its file systems',
    shownAs: 'freeze',
    form: {
      part: 'devices',
      label: 'Freeze file systems',
      hint: 'Without the freeze, backups, snapshots and clones are as after a power cut.',
    },
  },
  shutdownGraceMs: {
    type: { kind: 'duration', min: 1000, max: maxShutdownGraceMs },
    feature: 'shutdownGrace',
    applies: 'now',
    copy: 'kept',
    meaning: 'How long the guest may take to shut down before it is killed.',
    defaultText: "the host's `powerOffGrace`, and at least 10 min for Windows",
    option: '--shutdown-grace <duration>',
    help: 'how long it may take to shut down before it is killed; 90s, or 10m for Windows, unless set',
    shownAs: 'shutdown grace',
    form: {
      part: 'devices',
      label: 'Time to shut down',
      hint: 'After this time, a guest that was asked to shut down is killed.',
    },
  },
  whenNetworkFails: {
    type: { kind: 'choice', choices: ['migrate', 'stay'] },
    default: 'migrate',
    feature: 'networkMigration',
    applies: 'now',
    copy: 'kept',
    meaning:
      'Whether the VM is live-migrated to another host when the bridge or VLAN of one of its cards is cut off on its own.',
    option: '--when-network-fails <action>',
    help: 'action when its bridge or VLAN is cut off on its host',
    shownAs: 'when network fails',
    form: {
      part: 'devices',
      label: 'When its network fails on its host',
      choices: { migrate: 'Migrate it', stay: 'Leave it there' },
    },
  },
  project: {
    type: {
      kind: 'text',
      pattern: labelRule.pattern,
      description: labelRule.syntax,
      mark: 'project',
    },
    ...label,
    feature: 'project',
    isChosen: true,
    meaning: 'The project that the VM belongs to.',
    changeMeaning:
      'Moves the VM to this project, or with null out of its project. A role in a project is not enough.',
    defaultText: "none, or a member's only project",
    option: '--project <project>',
    help: "its project (default: none, or a member's only one)",
    changeHelp: 'move it to this project',
  },
  tags: {
    type: {
      kind: 'list',
      item: {
        kind: 'text',
        pattern: tagPattern,
        description:
          'a tag of at most 64 letters, digits and _ . : = + / -, starting with a letter, digit or _',
      },
      maxItems: maxTags,
      description: `a list of at most ${maxTags} tags`,
    },
    default: [],
    normalise: (tags: readonly string[]): string[] => [...new Set(tags)].sort(),
    ...label,
    meaning: 'Tags, by which the list of VMs can be filtered.',
    changeMeaning: 'Replaces all tags.',
    option: '--tags <tags>',
    help: 'tags, such as prod,team=web',
    changeHelp: 'replace its tags, such as prod,team=web',
    form: { part: 'labels', label: 'Tags', hint: 'Such as prod, team=web.' },
  },
  description: {
    type: {
      kind: 'text',
      maxLength: maxDescriptionLength,
      description: `text of at most ${maxDescriptionLength} characters`,
    },
    default: '',
    ...label,
    meaning: 'Notes for people. Every user can read them.',
    changeMeaning: 'As at creation; empty text removes it.',
    option: '--description <text>',
    help: 'notes for people',
    form: { part: 'labels', label: 'Description', hint: 'Every user can read it.', hasLines: true },
  },
  template: {
    type: flag,
    default: false,
    ...label,
    feature: 'template',
    need: templateNeed,
    meaning: 'A template is only cloned, and cannot be started.',
    changeMeaning: 'Marks a VM that is off as a template, or unmarks it.',
    option: '--template',
    help: 'mark it as a template, which is only cloned and cannot be started',
    changeHelp: 'whether it is a template, which is only cloned',
  },
  removalLock: {
    type: flag,
    default: false,
    ...label,
    feature: 'removalLock',
    copy: 'identity',
    meaning: 'Refuse to remove the VM or one of its disks.',
    option: '--removal-lock',
    help: 'refuse to remove it or one of its disks',
    changeHelp: 'whether removing it or one of its disks is refused',
    shownAs: 'removal lock',
    form: {
      part: 'labels',
      label: 'Lock against removal',
      hint: 'Nobody can remove the VM or one of its disks until this is turned off.',
    },
  },
  checks: {
    type: {
      kind: 'list',
      item: {
        kind: 'text',
        maxLength: checkLimits.maxLength,
        description: `a check of at most ${checkLimits.maxLength} characters`,
      },
      maxItems: checkLimits.maxChecks,
      description: `a list of at most ${checkLimits.maxChecks} checks`,
    },
    default: [],
    normalise: (checks: readonly string[]): string[] => [...new Set(checks)],
    ...check,
    meaning:
      'Service checks: `tcp:[ADDRESS:]PORT`, `http:[ADDRESS:]PORT[/PATH]` or `exec:COMMAND`. The VM is serving when all pass.',
    changeMeaning: 'Replaces all service checks.',
    defaultText: 'none',
    option: '--check <check>',
    help: `its service checks: ${checkSyntax} (repeatable)`,
    form: {
      part: 'checks',
      label: 'Checks',
      hint: 'One on each line, such as tcp:5432, http:8080/health or exec:pg_isready.',
      hasLines: true,
    },
  },
  checkIntervalMs: {
    type: { kind: 'duration', ...checkLimits.intervalMs },
    default: 10_000,
    ...check,
    meaning: 'Time between two rounds of checks.',
    defaultText: '10 s',
    option: '--check-interval <duration>',
    help: 'time between checks; 10s unless set',
    form: { part: 'checks', label: 'Interval' },
  },
  checkGraceMs: {
    type: { kind: 'duration', ...checkLimits.graceMs },
    default: 120_000,
    ...check,
    meaning: 'How long the checks may fail after a boot, and before a restart.',
    defaultText: '2 min',
    option: '--check-grace <duration>',
    help: 'how long checks may fail after a boot, and before a restart; 2m unless set',
    form: { part: 'checks', label: 'Grace period' },
  },
  whenFailing: {
    type: { kind: 'choice', choices: ['report', 'restart'] },
    default: 'report',
    ...check,
    meaning: 'Whether HA restarts the guest when a check keeps failing.',
    option: '--when-failing <action>',
    help: 'action when a check keeps failing',
    form: {
      part: 'checks',
      label: 'When a check keeps failing',
      choices: { report: 'Report it', restart: 'Restart the guest' },
    },
  },
} as const satisfies Readonly<Record<string, Setting>>;
