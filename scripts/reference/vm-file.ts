// docs/reference/vm-file.md: the YAML file of `vm create -f`.

import { FilePolicySchema, VmFileSchema } from '../../src/cli/create/vm-file-schema.ts';
import { builtInPolicies, hostsNeeded, replicaCount } from '../../src/model/policy.ts';
import { checkSettings } from '../../src/model/vm/settings/checks.ts';
import {
  ruleKeys,
  type SettingKey,
  settingKeys,
  settingOf,
} from '../../src/model/vm/settings/values.ts';
import { fileKeyOf } from '../../src/model/vm/settings/words.ts';
import { keysOf, keyTable, valueTypes } from './keys.ts';
import { block, code, page, table } from './markdown.ts';

export const exampleVmFile = `
name: web
memory: 1GiB
cpus: 2
disks:
  - {from: debian.qcow2, size: 20GiB}
  - {size: 100GiB, policy: single, required: false}
  - {path: /mnt/nfs/archive.qcow2}
policy: {failuresToTolerate: 1, stripes: 2}
cdrom: tools.iso
bootOrder: [disk, cdrom]
cpuModel: x86-64-v2-AES
nics:
  - {bridge: br0, vlan: 20}
  - {user: true, restrict: true, forwards: [{hostPort: 2222, guestPort: 22}]}
cloudInit:
  sshKeyFiles: [id_ed25519.pub]
  userDataFile: web.cloud-config
  ip:
    nic0: {address: 192.0.2.50/24, gateway: 192.0.2.1, dns: [192.0.2.1]}
    nic1: dhcp
priority: high
after: [db, dns]
readyWhen: heartbeat
antiAffinity: frontend
affinity: {hosts: [h1, h2], required: true}
`;

const exampleVmList = `
- &web {name: web-1, memory: 2G, disks: [20G], after: [db]}
- {<<: *web, name: web-2}
- {name: db, memory: 8G, disks: [20G, {size: 200G, policy: mirror-3}]}
`;

/** A key that is in none of these is listed under "Machine". */
const sections: Readonly<Record<string, readonly string[]>> = {
  Disks: ['disks', 'policy', 'storageHosts', 'objectHosts', 'cdrom'],
  'Network cards': ['nics'],
  'cloud-init': ['cloudInit'],
  'Service checks': Object.keys(checkSettings).map(fileKeyOf),
  'High availability': ['protected', ...ruleKeys].map(fileKeyOf),
};

const effects = { now: 'at once', start: 'at the next start', off: 'only while the VM is off' };

const growing = { effect: 'at the next start; growth up to the maximum at once' };
const group = { inCopy: 'kept; in a clone only from a template' };

type Cells = Partial<Record<'effect' | 'ifAbsent' | 'inCopy', string>>;

/** The cells for which the declaration alone would mislead. */
const ownCells: Partial<Record<SettingKey, Cells>> = {
  cpus: growing,
  memoryBytes: { ...growing, ifAbsent: 'refused' },
  separate: group,
  separateRequired: group,
  separateBy: group,
  together: group,
};

function settingsTable(): string {
  const rows = settingKeys.map((key) => {
    const { option, applies, isChosen, copy } = settingOf(key);
    const own = ownCells[key] ?? {};
    return [
      code(fileKeyOf(key)),
      code(option.replace(/ .*/, '')),
      own.effect ?? effects[applies],
      own.ifAbsent ?? (isChosen ? 'kept' : 'reset'),
      own.inCopy ?? (copy === 'kept' ? 'kept' : 'kept only with the identity'),
    ];
  });
  const header = [
    'Key',
    'Option of `vm set`',
    'A change takes effect',
    'If an applied file lacks the key',
    'In a clone or restored VM',
  ];
  return table(header, rows);
}

export function vmFilePage(): string {
  const named = { 'Storage policy': FilePolicySchema };
  const keys = keysOf(VmFileSchema, named);
  const sectionOf = (path: string): string =>
    Object.keys(sections).find((title) => sections[title]?.includes(path.replace(/\W.*/, ''))) ??
    'Machine';
  const builtIn = Object.entries(builtInPolicies).map(([name, policy]) => [
    code(name),
    ...[policy.failuresToTolerate, replicaCount(policy), hostsNeeded(policy)].map(String),
  ]);
  return page('VM file', 'src/cli/create/vm-file-schema.ts', [
    '`holdfast vm create -f web.yaml` creates a VM from a YAML file. A name on the command line overrides `name`. [File syntax](file-syntax.md) has the rules for encodings, values, paths and errors.',
    block('yaml', exampleVmFile),
    `${valueTypes.name}\n${valueTypes.size}`,
    ...['Machine', ...Object.keys(sections)].flatMap((title) => [
      `## ${title}`,
      keyTable(
        keys.filter(({ path }) => sectionOf(path) === title),
        { named },
      ),
    ]),
    "A guest's heartbeat is what it writes to its virtio port `org.holdfast.heartbeat`, or an answer of its QEMU guest agent, which is polled every 5 s. A guest with neither is never considered hung.",
    '## Changes and copies',
    'For the settings below, the table says when a change reaches a running guest, what `holdfast apply` does if the file lacks the key, and what a clone or a restored VM has. A snapshot records the firmware and the settings that apply at the next start, and a revert restores them. A clone is a template only if you ask for that. [What a VM keeps](vm-settings.md) covers the other keys, and the exceptions.',
    settingsTable(),
    '## Several VMs',
    'A file can hold several VMs: as documents separated by `---`, as a list, or as a list under `vms`. `-f` can also be repeated. For `holdfast apply`, a file can also hold [firewall groups](../operating/apply.md#firewall-groups).',
    block('yaml', exampleVmList),
    'Before it creates the first VM, the command checks all definitions and images, that the names are free, and that the hosts and policies exist. If a VM still cannot be created, such as for lack of space, the command stops and names the VMs that it has created; they are kept. With several VMs, `--output json` prints an array.',
    '## Storage policy',
    '`policy` is the name of a policy from `holdfast policy list`, or these keys:',
    keyTable(keysOf(FilePolicySchema)),
    'Every cluster has these policies. `mirror` is the default until `holdfast policy default` sets another.',
    table(['Name', 'Failures tolerated', 'Replicas', 'Hosts needed'], builtIn),
    '## Names in JSON',
    'The [API](api.md) and `--output json` say `separate` for `antiAffinity`, and `hosts` for `storageHosts`. They also say `readyWhen: heard` for `heartbeat`, and `whenHung: leave` for `ignore`. A file accepts those two values, but not those two keys.',
  ]);
}
