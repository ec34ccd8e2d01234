// The hosts' networks through the provider, on a simulated cluster.

import { expect, it } from 'vitest';
import { createClient } from '../../../src/api/client/client.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import { dataSources } from '../../../src/terraform/data-sources.ts';
import { unknownValue } from '../../../src/terraform/schema/values.ts';
import { networkedCluster } from '../../support/host-networks.ts';
import { served } from '../cli/served-cluster.ts';
import { type Configuration, SimulatedTofu } from '../declarative/simulated-tofu.ts';

const address = 'holdfast_host_networks.all';
const having = (file: unknown, more = {}): Configuration => ({ [address]: { file, ...more } });

async function started() {
  const made = networkedCluster();
  const host = await served(made.cluster);
  const { hostNetworks } = host.manager;
  const status = hostNetworks.status.bind(hostNetworks);
  const isAtWork = async () => (await status()).state === 'running';
  const finish = async () => {
    while (await isAtWork()) await made.cluster.run(2000);
  };
  /** For so many requests the host that is asked is away. Each other one finds the change at its end. */
  const away = { requests: 0 };
  hostNetworks.status = async () => {
    if (away.requests > 0 && (await isAtWork())) {
      away.requests -= 1;
      throw new HoldfastError('timeout', 'No answer');
    }
    await finish();
    return status();
  };
  const tofu = new SimulatedTofu(host.socketPath);
  async function apply(configuration: Configuration) {
    const plan = await tofu.plan(configuration);
    expect(plan.errors).toBe('');
    return { shown: plan.warnings, ...(await plan.apply()) };
  }
  async function expectNoChange(configuration: Configuration): Promise<string> {
    const { errors, changes, warnings } = await tofu.plan(configuration);
    expect({ errors, changes }).toEqual({ errors: '', changes: {} });
    return warnings;
  }
  async function addVlan(vlan: number): Promise<void> {
    await hostNetworks.begin({ vlans: { bridge: 'br0', add: [vlan] }, hosts: ['host-2'] });
    await finish();
  }
  return { ...made, host, tofu, away, apply, expectNoChange, addVlan };
}

it('shows and applies a file, undoes drift, and plans beside a host that is down', async () => {
  const { host, tofu, fileWith, bridges, apply, expectNoChange, addVlan } = await started();
  const wanted = having(fileWith('20').replaceAll('\n', '\r\n'));
  expect(await apply(wanted)).toMatchObject({
    shown: expect.stringContaining('host-2 keeps its guests: br0: add VLAN 20'),
    errors: '',
  });
  expect(bridges()).toEqual(['eno1 20', 'eno1 20', 'eno1 20']);
  expect(await expectNoChange(wanted)).toBe('');

  await addVlan(30);
  const stale = await tofu.plan(wanted);
  expect(stale.changes[address]?.before?.['file']).toContain('vlans: [20, 30]');
  await addVlan(31);
  expect((await stale.apply()).errors).toContain('have changed since the plan');
  expect((await apply(wanted)).errors).toBe('');
  expect(bridges()).toEqual(['eno1 20', 'eno1 20', 'eno1 20']);

  await host.crash('host-3');
  expect(await expectNoChange(wanted)).toContain('Cannot check the network of host-3 now');
  expect((await tofu.plan(having(fileWith('21')))).errors).toContain('host-3');
  expect(await apply({})).toMatchObject({
    shown: expect.stringContaining('stay as they are'),
    errors: '',
  });
  expect([tofu.values(address), bridges()[0]]).toEqual([null, 'eno1 20']);
});

it('names the line of a mistake or a refusal, and imports what the hosts have', async () => {
  const { host, tofu, networks, fileWith, expectNoChange } = await started();
  const refusal = async (...given: Parameters<typeof having>) =>
    (await tofu.plan(having(...given))).errors;
  expect(await refusal(fileWith('5000'))).toContain('line 2: interfaces.br0.vlans');
  expect(await refusal(fileWith('', 'eno9'))).toMatch(/line 4: .* has no port eno9/);
  expect(await refusal(fileWith(), { hosts: [] })).toContain('hosts');
  expect(await refusal(unknownValue)).toBe('');
  const web = { name: 'web', memoryBytes: 2 ** 26, disks: { boot: { sizeBytes: 2 ** 20 } } };
  const vm = { 'holdfast_vm.web': { ...web, nics: [{ bridge: 'br7' }] } };
  expect((await tofu.plan(vm)).errors).toContain('br7');
  const withBridge = fileWith().replace('hosts:', '  br7: {type: bridge, uplink: eno2}\nhosts:');
  expect((await tofu.plan({ ...having(withBridge), ...vm })).errors).toBe('');

  expect((await tofu.import(address, 'all')).errors).toContain('is `cluster`');
  expect((await tofu.import(address, 'cluster')).errors).toBe('');
  const imported = having((await host.run('network export')).out);
  await expectNoChange(imported);

  for (const network of networks) network.isForeign = true;
  expect((await tofu.plan(imported)).errors).toContain('is managed by ifupdown');
  const taking = await tofu.plan(having(fileWith(), { takeOver: true }));
  expect([taking.errors, taking.warnings]).toEqual(['', expect.stringContaining('take over')]);

  const listed = await dataSources['holdfast_host_interfaces']?.read(
    createClient([host.socketPath]),
    {},
  );
  expect(listed).toHaveProperty('hosts.1.interfaces.0.neighbour.port', 'Eth1/2');
});

it('waits through the turn of the host that it asks, and fails with the reason of a rollback', async () => {
  const { tofu, away, fileWith, bridges, apply, expectNoChange } = await started();
  expect((await apply(having(fileWith()))).errors).toBe('');
  away.requests = 1;
  const { errors } = await apply(having(fileWith('', 'eno3'), { hosts: ['host-1', 'host-2'] }));
  expect(errors).toMatch(/host-1 has rolled back: it no longer heard .* No host has changed/);
  expect([away.requests, bridges()]).toEqual([0, ['eno1', 'eno1', 'eno1']]);
  expect(tofu.values(address)?.['file']).toBe(fileWith());
  await expectNoChange(having(fileWith()));
});
