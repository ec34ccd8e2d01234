// Every declared setting of a VM works in the options, the VM file, `apply`, a clone, the provider and the web UI's form.

import { expect, it } from 'vitest';
import { stringify } from 'yaml';
import {
  fileKeyOf,
  ownValue,
  type SettingKey,
  settingKeys,
  settingOf,
} from '../../../src/model/vm/settings/values.ts';
import { vmAttributes } from '../../../src/terraform/resources/vm/attributes.ts';
import { valuesOf } from '../../../src/terraform/resources/vm/definition.ts';
import { machineOf, machineRequest } from '../../../web/src/pages/vms/hardware/machine-values.ts';
import { Cluster } from '../../support/cluster.ts';
import { offer } from '../../virtual/cluster/vm/support.ts';
import { served } from './served-cluster.ts';

type Sample = { readonly option: string; readonly value: unknown; readonly file?: unknown };

/** A flag or a choice needs none. Other tests cover the hardware and projects, which need more of the cluster. */
const samples: Partial<Record<SettingKey, Sample>> = {
  uuid: {
    option: '3F2504E0-4F89-41D3-9A0C-0305E82C3301',
    value: '3f2504e0-4f89-41d3-9a0c-0305e82c3301',
  },
  topology: { option: 'cores=2', value: { sockets: 1, cores: 2, threads: 1 } },
  maxCpus: { option: '4', value: 4 },
  maxMemoryBytes: { option: '1GiB', file: '1GiB', value: 2 ** 30 },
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
  return { option: other, value: other };
}

const keys = settingKeys.filter((key) => key !== 'project' && !settingOf(key).isHardware);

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
  const apply = (more: object) => {
    const vm = { name: 'db', memory: '96MiB', disks: ['1MiB'], ...more };
    return run('apply', '-f', host.file('db.yaml', stringify(vm)));
  };

  const given = setting.default === false ? [flag] : [flag, option];
  await run('vm', 'create', 'db', '--memory', '96MiB', '--disk', '1MiB', ...given);
  expect(stored()).toEqual(value);
  expect(await apply({ [fileKeyOf(key)]: file })).toContain('1 unchanged');
  if (setting.shownAs)
    expect(await run('vm', 'show', 'db')).toMatch(new RegExp(`^${setting.shownAs}\\b`, 'im'));

  const vm = host.manager.vm('db');
  expect(vmAttributes[key]?.use).toBe(setting.isChosen ? 'chosen' : 'optional');
  expect(valuesOf({ ...vm, objects: [] }, {})[key]).toEqual(value);
  if (setting.form) expect(machineRequest(machineOf(vm.spec))[key]).toEqual(value);

  await run('vm', 'clone', 'db', 'copy', ...(key === 'template' ? [flag] : []));
  expect(stored('copy')).toEqual(setting.copy === 'kept' ? value : undefined);

  await apply({});
  expect(stored()).toEqual(setting.isChosen ? value : undefined);
  await run('vm', 'set', 'db', flag, option);
  expect(stored()).toEqual(value);
});
