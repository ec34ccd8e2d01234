// Every declared setting of a VM works in the options, the VM file, `apply`, a clone, the provider and the web UI's form.

import { expect, it } from 'vitest';
import { stringify } from 'yaml';
import {
  ownValue,
  type SettingKey,
  settingKeys,
  settingOf,
} from '../../../src/model/vm/settings/values.ts';
import { fileKeyOf, wordOf } from '../../../src/model/vm/settings/words.ts';
import { vmAttributes } from '../../../src/terraform/resources/vm/attributes.ts';
import { valuesOf } from '../../../src/terraform/resources/vm/definition.ts';
import { machineOf, machineRequest } from '../../../web/src/pages/vms/hardware/machine-values.ts';
import { Cluster } from '../../support/cluster.ts';
import { offer } from '../../virtual/cluster/vm/support.ts';
import { served } from './served-cluster.ts';

type Sample = { readonly option: string; readonly value: unknown; readonly file?: unknown };

/** A flag or a choice needs none. */
const samples: Partial<Record<SettingKey, Sample>> = {
  cpus: { option: '2', value: 2 },
  bootOrder: { option: 'disk0', value: ['disk0'] },
  after: { option: 'dns,ntp', value: ['dns', 'ntp'] },
  separate: { option: 'data', file: ['data', 'data'], value: 'data' },
  together: { option: 'shop', value: 'shop' },
  affinity: {
    option: 'host-1:0',
    file: { hosts: ['host-1'], required: false },
    value: { hosts: ['host-1'] },
  },
  maxRestarts: { option: '0', value: 0 },
  uuid: {
    option: '3F2504E0-4F89-41D3-9A0C-0305E82C3301',
    value: '3f2504e0-4f89-41d3-9a0c-0305e82c3301',
  },
  topology: { option: 'cores=2', value: { sockets: 1, cores: 2, threads: 1 } },
  timeZone: { option: 'Europe/Berlin', value: 'Europe/Berlin' },
  numaNodes: { option: '2', value: 2 },
  maxCpus: { option: '4', value: 4 },
  cpuWeight: { option: '250', value: 250 },
  cpuLimit: { option: '0.35', value: 0.35 },
  maxMemoryBytes: { option: '1GiB', file: '1GiB', value: 2 ** 30 },
  swapBytes: { option: '1GiB', file: '1GiB', value: 2 ** 30 },
  tags: { option: 'b,a', value: ['a', 'b'] },
  pci: { option: 'cards,cards:optional', value: ['cards', 'cards:optional'] },
  usb: { option: 'cards', value: ['cards'] },
  description: { option: 'notes', value: 'notes' },
  checks: { option: 'tcp:22', value: ['tcp:22'] },
  checkIntervalMs: { option: '5s', file: '5s', value: 5000 },
  shutdownGraceMs: { option: '20m', file: '20m', value: 1_200_000 },
  checkGraceMs: { option: '1m', file: '1m', value: 60_000 },
};

function sampleOf(key: SettingKey): Sample {
  const { type, default: absent } = settingOf(key);
  if (type.kind === 'flag') return { option: absent ? 'no' : 'yes', value: !absent };
  if (type.kind !== 'choice') return samples[key] as Sample;
  const other = type.choices.find((choice) => choice !== absent) as string;
  return { option: wordOf(key, other), file: wordOf(key, other), value: other };
}

/** Other tests cover these and the hardware, which need other settings or more of the cluster. */
const omitted: readonly SettingKey[] = [
  'memoryBytes',
  'project',
  'firmware',
  'secureBoot',
  'tpm',
  'separateRequired',
  'separateBy',
  'share',
  'shareClients',
];
const keys = settingKeys.filter((key) => !omitted.includes(key) && !settingOf(key).isHardware);
const onlyInVmSet: readonly SettingKey[] = [
  'protected',
  'readyWhen',
  'isolationResponse',
  'whenHung',
];

it.each(keys)('%s follows from its declaration', async (key) => {
  const cluster = new Cluster({ hosts: 3 });
  offer(cluster, 'host-1', { hugepageBytes: 2 ** 30 });
  const host = await served(cluster);
  if (key === 'pci' || key === 'usb') await host.manager.pools.create({ name: 'cards', bus: key });
  const setting = settingOf(key);
  const { option, value, file = value } = sampleOf(key);
  const flag = setting.option.replace(/ .*/, '');
  const stored = (name = 'db') => ownValue(host.manager.vm(name).spec, key);
  const run = async (...args: string[]) => {
    const result = await host.run(args);
    expect(result.status, result.err).toBe(0);
    return result.out;
  };
  // Each NUMA node needs a vCPU.
  const cpus = key === 'numaNodes' ? { cpus: 2 } : {};
  const apply = (more: object) => {
    const vm = { name: 'db', memory: '96MiB', disks: ['1MiB'], ...cpus, ...more };
    return run('apply', '-f', host.file('db.yaml', stringify(vm)));
  };

  const given = setting.default === false ? [flag] : [flag, option];
  if (cpus.cpus) given.push('--cpus', '2');
  if (onlyInVmSet.includes(key)) await apply({ [fileKeyOf(key)]: file });
  else await run('vm', 'create', 'db', '--memory', '96MiB', '--disk', '1MiB', ...given);
  expect(stored()).toEqual(value);
  expect(await apply({ [fileKeyOf(key)]: file })).toContain('1 unchanged');
  if (setting.shownAs && key !== 'cpus')
    expect(await run('vm', 'show', 'db')).toMatch(new RegExp(`^${setting.shownAs}\\b`, 'im'));

  const vm = host.manager.vm('db');
  expect(vmAttributes[key]?.use).toBe(setting.isChosen ? 'chosen' : 'optional');
  expect(valuesOf({ ...vm, objects: [] }, {})[key]).toEqual(key === 'separate' ? [value] : value);
  if (setting.form) expect(machineRequest(machineOf(vm.spec))).toHaveProperty([key], value);

  await run('vm', 'clone', 'db', 'copy', ...(key === 'template' ? [flag] : []));
  const isGroup = key === 'separate' || key === 'together'; // only a template passes these on
  expect(stored('copy')).toEqual(setting.copy === 'kept' && !isGroup ? value : undefined);

  await apply({});
  expect(stored()).toEqual(setting.isChosen ? value : undefined);
  await run('vm', 'set', 'db', flag, option);
  expect(stored()).toEqual(value);
});
