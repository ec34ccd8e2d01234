// The basic settings of a VM: its size, its boot order and its firmware. Unlike the settings of `machine.ts`, each has a
// field of its own in a guest's launch, and `vm show` has its own wording for them.

import { limits } from '../../limits.ts';
import { firmwareKinds } from '../firmware.ts';
import { cpusOf } from '../machine-settings.ts';
import { maxNics } from '../nic.ts';
import { flag, type Implying, type SettingTable } from './setting.ts';

/** `disk` and `net` stand for all disks and all network cards. */
export const bootKinds = ['disk', 'cdrom', 'net'] as const;
type DeviceName = (typeof bootKinds)[number] | 'cdrom2' | `disk${number}` | `nic${number}`;

export const bootDevices: readonly DeviceName[] = [
  ...bootKinds,
  'cdrom2',
  ...Array.from({ length: limits.maxDisks }, (_, index) => `disk${index}` as const),
  ...Array.from({ length: maxNics }, (_, index) => `nic${index}` as const),
];

const size = { stored: 'always', applies: 'start', copy: 'kept' } as const;
const firmware = { applies: 'off', copy: 'kept', isChosen: true } as const;

export const basicSettings = {
  cpus: {
    type: { kind: 'count', min: 1, max: limits.maxCpus },
    default: 1,
    implied: ({ topology }: Implying): number | undefined => topology && cpusOf(topology),
    ...size,
    meaning: 'Number of vCPUs.',
    defaultText: '`1`, or as many as `topology` has',
    option: '--cpus <number>',
    help: 'number of vCPUs (default: 1)',
    changeHelp: 'number of vCPUs',
    shownAs: 'CPUs',
  },
  memoryBytes: {
    type: { kind: 'memory' },
    ...size,
    meaning: 'Memory size.',
    option: '--memory <size>',
    help: 'memory size, such as 1GiB (required without --file)',
    changeHelp: 'memory size, such as 2GiB',
    shownAs: 'memory',
  },
  bootOrder: {
    type: {
      kind: 'list',
      item: {
        kind: 'choice',
        choices: bootDevices,
        description: 'disk, cdrom, cdrom2, net, or a name such as disk1 or nic0',
      },
      minItems: 1,
      maxItems: bootDevices.length,
      description: 'a list of boot devices',
    },
    applies: 'start',
    copy: 'kept',
    meaning:
      'What the firmware tries, in this order: `disk` (all disks), `cdrom`, `cdrom2`, `net` (all cards), or single devices such as `disk1` and `nic0`.',
    defaultText: '`[disk, cdrom]`',
    option: '--boot-order <devices>',
    help: 'boot order of disk, cdrom, cdrom2, net, or single devices such as disk1 and nic0 (default: disk,cdrom)',
    changeHelp: 'boot order, such as cdrom,disk',
    shownAs: 'boot order',
  },
  firmware: {
    type: { kind: 'choice', choices: firmwareKinds },
    default: 'bios',
    implied: (vm: Implying): 'uefi' | undefined => (vm.secureBoot === true ? 'uefi' : undefined),
    ...firmware,
    meaning: 'The firmware. With `uefi` the VM gets the object `efivars` for its variables.',
    changeMeaning: 'The firmware. The VM must be off.',
    defaultText: '`bios`; `uefi` with `secureBoot`',
    option: '--firmware <firmware>',
    help: 'firmware; without it, BIOS',
    changeHelp: 'firmware of a VM that is off',
    form: { part: 'system', label: 'Firmware', choices: { bios: 'BIOS', uefi: 'UEFI' } },
  },
  secureBoot: {
    type: flag,
    default: false,
    implied: (vm: Implying): false | undefined => (vm.firmware === 'bios' ? false : undefined),
    ...firmware,
    meaning:
      "The UEFI firmware starts only signed boot loaders. New variables have Microsoft's and Debian's keys.",
    changeMeaning: 'The VM must be off. If it has UEFI variables, this needs `resetEfivars`.',
    option: '--secure-boot',
    help: 'start only signed boot loaders; implies --firmware uefi',
    changeHelp:
      'start only signed boot loaders; needs --reset-efivars if the VM has UEFI variables',
    form: { part: 'system', label: 'Secure boot', hint: 'Start only signed boot loaders.' },
  },
  tpm: {
    type: flag,
    default: false,
    ...firmware,
    meaning: 'Adds a TPM 2.0, and the object `tpm` for its state.',
    changeMeaning: 'The VM must be off. The state of a removed TPM is kept.',
    option: '--tpm',
    help: 'add a TPM 2.0',
    changeHelp: 'whether it has a TPM 2.0; the state of a removed one is kept',
    form: { part: 'system', label: 'TPM 2.0' },
  },
} as const satisfies SettingTable;
