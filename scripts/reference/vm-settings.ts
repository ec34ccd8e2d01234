// docs/reference/vm-settings.md: what a VM keeps, by its origin. vm-settings.txt has the sections on single commands.

import { readFileSync } from 'node:fs';
import {
  type Aspect,
  type Check,
  keeps,
  needs,
  type Origin,
  origins,
} from '../../src/manager/vms/definition/origins.ts';
import { keysWhere } from '../../src/model/vm/settings/values.ts';
import { fileKeyOf } from '../../src/model/vm/settings/words.ts';
import { code, page, table } from './markdown.ts';

type Copy = Exclude<Origin, 'request'>;

const copies: Readonly<Record<Copy, readonly [title: string, madeBy: string]>> = {
  clone: ['Clone', '[`vm clone`](#clone) of an ordinary VM'],
  templateClone: ['Clone of a template', '`vm clone` of a template'],
  restore: ['Restore', '[`backup restore`](#restore)'],
  renewedRestore: [
    'Restore with a new identity',
    '`backup restore --identity new`, or a restore beside the original',
  ],
  standby: ['Standby', '[`standby add`](../operating/standby.md)'],
  recovery: [
    'Recovery',
    '[`vm recover --as`](../operating/recovery.md), which leaves out the disks at paths and on Ceph',
  ],
  cephRecovery: ['Recovery from Ceph', '[`vm recover --from`](#recovery-from-ceph)'],
  test: ['Test', '`backup test` and `standby test`, as a temporary VM'],
  bridgedTest: ['Test on a bridge', '`standby test --bridge`, as a temporary VM'],
  networkTest: [
    'Test on private networks',
    '`backup test` of several VMs and `standby test --private-network`, as a temporary VM without `removalLock`',
  ],
  importTest: [
    'Trial of an import',
    '[`vm import --try`](../operating/import-trials.md), as a temporary VM without `removalLock`. All its cards are on private networks, and its `tcp:` checks run too.',
  ],
};
const kinds = Object.keys(copies) as Copy[];

const identityKeys = keysWhere(({ copy }) => copy === 'identity')
  .map(fileKeyOf)
  .map(code);

const aspects: Readonly<Record<Aspect, readonly [title: string, whenDropped?: string]>> = {
  identity: [
    'Identity',
    `It has new MAC addresses, and does not get ${identityKeys.join(' and ')}.`,
  ],
  instance: [
    'cloud-init instance',
    'It has a new instance id, so cloud-init replaces the SSH host keys and runs the user data again.',
  ],
  filterAddresses: [
    'Filter addresses',
    'Its cards keep their filter and firewall, without `addresses`, `floating` and `allow`.',
  ],
  staticAddresses: [
    'Static addresses',
    'cloud-init uses DHCP, and service checks name no address.',
  ],
  forwards: [
    'Forwarded ports',
    'Its user networking has none, because a port of a host serves one VM.',
  ],
  networks: [
    'Networks',
    'It has no cards, does not boot from the network, and runs only `exec:` checks. With `--bridge`, its bridged cards are on that bridge instead, with only their model, filter and firewall, and all checks run. In a test on private networks, each bridged card is on the one that stands for its bridge and VLAN, and only `exec:` checks run.',
  ],
  groups: [
    'Groups',
    'It is in no anti-affinity or `together` group, so it cannot take a host that its source needs.',
  ],
  template: ['`template`'],
  project: ['`project`'],
  tags: ['`tags`'],
  after: ['`after`'],
  pci: ['`pci`'],
  usb: ['`usb`'],
};

const checks: Readonly<Record<Check, readonly [refusal: string, instead: string]>> = {
  project: ['Its project does not exist.', 'It joins the project once an admin creates that.'],
  pools: ['One of its device pools does not exist.', 'It lacks that device.'],
  cardFilter: [
    'A card has `filter=ip` and no address, or less of a filter than its project requires.',
    'The card gets the required filter, and may have no address.',
  ],
  projectLimits: [
    'Its project has no quota left, or does not allow its networks or storages.',
    'The project exceeds its limits.',
  ],
  freeAddresses: ['Another VM has one of its filter addresses.', 'Both have the address.'],
  otherRules: [
    'Its placement rules contradict those of other VMs.',
    'It keeps its rules, and may not start until you change them.',
  ],
};

function keptTable(): string {
  const dropped = Object.entries(aspects).map(([aspect, [title]]) => [
    title,
    ...kinds.map((kind) => (keeps(kind, aspect as Aspect) ? 'kept' : 'dropped')),
  ]);
  const sets = kinds.map((kind) => new Map(Object.entries(origins[kind].sets ?? {})));
  const replaced = [...new Set(sets.flatMap((one) => [...one.keys()]))].map((key) => [
    code(key),
    ...sets.map((one) => (one.has(key) ? code(one.get(key) as string) : 'kept')),
  ]);
  return table(['Setting', ...kinds.map((kind) => copies[kind][0])], [...dropped, ...replaced]);
}

function skippedBy(check: Check): string {
  const skipping = kinds.filter((kind) => !needs(kind, check));
  return skipping.length === kinds.length
    ? 'All'
    : skipping.map((kind) => copies[kind][0]).join('; ');
}

export function vmSettingsPage(): string {
  return page(
    'What a VM keeps',
    'src/manager/vms/definition/origins.ts and scripts/reference/vm-settings.txt',
    [
      'These tables say which settings a VM has after it is copied, applied, imported or created.',
      '## Copies',
      'A copy is a VM that is made from the definition of another, its source.',
      table(['Copy', 'Made by'], Object.values(copies)),
      "A copy keeps every setting that the next table does not list. Its disks and cards keep their names, labels and PCI addresses, and its scratch disks are empty. It has none of its source's snapshots, saved memory and `vm metadata`. The description of a temporary VM names its task. The table has the keys and values of the API.",
      keptTable(),
      table(
        ['Dropped', 'What that means for the copy'],
        Object.values(aspects).flatMap(([title, text]) => (text ? [[title, text]] : [])),
      ),
      'A copy that lacks its first disk boots from the next one that has data, and never boots the built-in guest. The boot order of a copy names only the devices that it has, and its host affinity no removed hosts. A definition from a backup or from Ceph may be that of another cluster. It loses its whole affinity if one of the hosts is unknown, and gets the default in place of a machine type or CPU model that no host offers.',
      '`vm create` refuses a VM for the following reasons, but some copies are made all the same:',
      table(
        ['Reason', 'Copies that are made', 'Result'],
        Object.entries(checks).map(([check, [refusal, instead]]) => [
          refusal,
          skippedBy(check as Check),
          instead,
        ]),
      ),
      readFileSync(new URL('vm-settings.txt', import.meta.url), 'utf8').trimEnd(),
    ],
  );
}
