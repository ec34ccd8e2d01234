// Every change of a VM that names one thing. They are read from the API's schema, so a new setting joins them by itself.

import { Value } from 'typebox/value';
import { VmChangeSchema } from '../../../../src/schema/vm/vm-change.ts';
import type { SeededRandom } from '../../../support/seeded-random.ts';

const MiB = 2 ** 20;
export const sshKey = (letter: string) =>
  `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${letter.repeat(43)}`;

/** By the last key of a path: values where one that merely fits the schema would be refused. `n` differs between VMs. */
const samples = (n: number): Record<string, unknown> => ({
  ...{ name: `renamed-${n}`, boot: 'counter', project: 'shop', description: 'Other' },
  ...{ cpus: 4, sockets: 2, cores: 2, threads: 2, maxCpus: 16, numaNodes: 2, cpuLimit: 1.5 },
  ...{ memoryBytes: 384 * MiB, maxMemoryBytes: 2048 * MiB, swapBytes: 64 * MiB },
  ...{ machineType: 'pc-q35-7.1', cpuModel: 'x86-64-v2', bootOrder: ['disk0'] },
  ...{ cpuFlags: ['+hle'], addCpuFlags: ['+rtm'], removeCpuFlags: ['-hle'] },
  ...{ checks: ['exec:new'], addChecks: ['exec:new'], removeChecks: ['exec:one'] },
  ...{ addAfter: ['new'], removeAfter: ['one'], removeSeparate: 'one', removeTags: ['one'] },
  ...{ pci: ['nic:optional'], addPci: ['nic:optional'], removePci: ['gpu'] },
  ...{ usb: ['key:optional'], addUsb: ['key:optional'], removeUsb: ['token'] },
  ...{ shareClients: ['192.0.2.9'], addShareClients: ['192.0.2.9'] },
  ...{ removeShareClients: ['192.0.2.1'], hosts: ['host-1', 'host-3'], ranks: { 'host-1': 1 } },
  ...{ uuid: `3f2504e0-4f89-41d3-9a0c-0305e82c330${n}`, mac: `52:54:00:00:09:0${n}`, sites: [] },
  ...{ bridge: 'br1', privateNetwork: 'inner', mtu: 1300, guestName: 'ens9', groups: ['http'] },
  ...{ addresses: [`192.0.2.20${n}`], floating: [`192.0.2.21${n}`], allow: ['router'] },
  ...{ forwards: [{ hostPort: 2300 + n, guestPort: 80 }], addNics: [{ user: true }] },
  ...{ address: `192.0.2.22${n}/24`, gateway: '192.0.2.254', dns: ['192.0.2.253'] },
  ...{ sshKeys: [sshKey('C')], addSshKeys: [sshKey('C')], removeSshKeys: [sshKey('A')] },
  ...{ userData: '#!/bin/sh\n', iops: 700, readIops: 70, writeIops: 70 },
  ...{ unattend: '<unattend></unattend>', timeZone: 'Asia/Tokyo', vlans: ['40-49'] },
});

/** The keys that are tried in the maps of a change. */
const mapKeys = {
  nics: ['nic0', 'nic1', 'nic2'],
  nicSecurity: ['nic0'],
  disks: ['disk0'],
  ip: ['nic0'],
};

export interface SingleChange {
  readonly path: readonly string[];
  readonly value: unknown;
  readonly body: object;
}

function valuesAt(schema, path: string[], n: number, random: SeededRandom): [string[], unknown][] {
  const key = path.at(-1) ?? '';
  const inner = (one, name: string) => valuesAt(one, [...path, name], n, random);
  const sample = samples(n)[key];
  if (schema.anyOf) return schema.anyOf.flatMap((one) => valuesAt(one, path, n, random));
  if (schema.properties)
    return Object.entries(schema.properties).flatMap(([name, one]) => inner(one, name));
  if (key in mapKeys)
    return mapKeys[key].flatMap((name) => inner(Object.values(schema.patternProperties)[0], name));
  if (schema.type === 'null') return [[path, null]];
  if (schema.type === 'boolean') return [true, false].map((value) => [path, value]);
  if (sample !== undefined) return Value.Check(schema, sample) ? [[path, sample]] : [];
  if (schema.const ?? schema.enum)
    return [schema.const ?? schema.enum].flat().map((value) => [path, value]);
  if (schema.minimum !== undefined) return [[path, schema.minimum + random.below(3)]];
  return [[path, schema.type === 'array' ? ['new'] : 'new']];
}

export function singleChanges(n: number, random: SeededRandom): SingleChange[] {
  return valuesAt(VmChangeSchema, [], n, random).map(([path, value]) => ({
    path,
    value,
    body: path.reduceRight((inner, key) => ({ [key]: inner }), value) as object,
  }));
}
