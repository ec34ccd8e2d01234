// Device pools, and the VMs and projects that name them, through the provider on a simulated cluster.

import { expect, it } from 'vitest';
import { createClient } from '../../../src/api/client/client.ts';
import { dataSources } from '../../../src/terraform/data-sources.ts';
import { devicePoolResource } from '../../../src/terraform/resources/device-pool.ts';
import { vmResource } from '../../../src/terraform/resources/vm/vm.ts';
import { unknownValue, type Values } from '../../../src/terraform/schema/values.ts';
import { remoteHost } from '../cli/access/remote-host.ts';
import { type Served, served } from '../cli/served-cluster.ts';
import { type Configuration, SimulatedTofu } from '../declarative/simulated-tofu.ts';

const base = { name: 'web', memoryBytes: 2 ** 26, disks: { boot: { sizeBytes: 2 ** 20 } } };
const web = (more: Values): Configuration => ({ 'holdfast_vm.web': { ...base, ...more } });
const on = (host: number, address: string, more = {}) => ({
  host: `host-${host}`,
  address,
  ...more,
});
const pool = (name: string, bus: string, ...devices: Values[]): Configuration => ({
  [`holdfast_device_pool.${name}`]: { name, bus, devices },
});

function workspace(host: Served) {
  host.cluster.allowViolation('removed-by-user');
  const tofu = new SimulatedTofu(host.socketPath);
  async function expectNoChange(configuration: Configuration): Promise<string> {
    const { errors, changes, warnings } = await tofu.plan(configuration);
    expect({ errors, changes }).toEqual({ errors: '', changes: {} });
    return warnings;
  }
  return {
    tofu,
    expectNoChange,
    devicesOf: (at: number) => host.cluster.machine(`host-${at}`).virtual.passthrough,
    members: async (name: string) =>
      (await host.manager.pools.show(name)).devices.map((one) => `${one.host} ${one.address}`),
    refusal: async (configuration: Configuration) => (await tofu.plan(configuration)).errors,
    /** Resolves with the warnings of the next plan. */
    async apply(configuration: Configuration): Promise<string> {
      const plan = await tofu.plan(configuration);
      expect(plan.errors).toBe('');
      expect((await plan.apply()).errors).toBe('');
      return expectNoChange(configuration);
    },
  };
}

it('refuses a malformed configuration at its attribute', () => {
  const devices = [on(1, '01:00.0'), { host: unknownValue, address: '1' }, on(1, '0000:01:00.0')];
  expect(devicePoolResource.problems({ name: 'gpu', bus: 'agp', devices })).toMatchObject([
    { path: ['bus'] },
    { path: ['devices', '2'], text: expect.stringContaining('Two `device` blocks') },
  ]);
  expect(vmResource.problems({ ...base, pci: [unknownValue, '0000:01:00.0'] })).toMatchObject([
    { path: ['pci', '1'], text: expect.stringContaining('a device pool') },
  ]);
});

it("keeps a pool's devices in the user's spelling and order, and undoes changes by hand", async () => {
  const host = await served();
  const { tofu, apply, refusal, expectNoChange, devicesOf, members } = workspace(host);
  for (const at of [1, 2]) devicesOf(at).add('gpu');
  devicesOf(1).add('gpu', { obstacle: { kind: 'no-iommu', detail: 'there is no IOMMU' } });
  const [first, second] = [on(1, '01:00.0'), on(2, '0000:01:00.0')];
  expect(await refusal(pool('gpu', 'pci', on(1, '09:00.0')))).toContain('no PCI device at');
  expect(await refusal(pool('gpu', 'usb', first))).toContain('is a PCI device');
  expect(await refusal(pool('gpu', 'pci', on(1, '02:00.0')))).toContain('`force = true`');
  const forced = on(1, '02:00.0', { force: true });
  expect(await apply(pool('gpu', 'pci', second, forced, first))).toContain('there is no IOMMU');
  const both = pool('gpu', 'pci', second, first);
  await apply(both);

  await host.manager.pools.removeDevice('gpu', 'host-2', '01:00.0');
  await host.manager.pools.add('gpu', forced);
  await host.manager.pools.describe('gpu', 'by hand');
  await apply(both);
  expect(await members('gpu')).toEqual(['host-1 0000:01:00.0', 'host-2 0000:01:00.0']);
  expect((await host.manager.pools.show('gpu')).description).toBe('');

  expect(await refusal({ ...both, ...pool('other', 'pci', first) })).toContain('is in pool gpu');
  await apply({ ...pool('gpu', 'pci', second), ...pool('other', 'pci', first) });
  await tofu.forget('holdfast_device_pool.gpu');
  expect(await refusal(pool('gpu', 'pci', second))).toContain('import it with the id gpu');
  await tofu.import('holdfast_device_pool.gpu', 'gpu');
  await apply(pool('gpu', 'pci', second));

  const read = (name: string, config: Values) =>
    dataSources[`holdfast_${name}`]!.read(createClient([host.socketPath]), config);
  expect(await read('passthrough_devices', { host: 'host-2' })).toMatchObject({
    passthrough_devices: [{ address: '0000:01:00.0', pool: 'gpu' }],
  });
  expect(await read('device_pools', {})).toMatchObject({ device_pools: [{ name: 'gpu' }] });
  await host.crash('host-2');
  await expectNoChange(pool('gpu', 'pci', second));
  await apply(pool('gpu', 'pci'));
});

it('takes a USB device at another port for the same one', async () => {
  const host = await served();
  const { apply, expectNoChange, devicesOf, members } = workspace(host);
  const stick = devicesOf(1).add('usb', { serial: 'A' });
  devicesOf(2).add('usb');
  await apply(pool('dongle', 'usb', on(1, '1-1')));
  Object.assign(stick, { address: '1-7' });
  await expectNoChange(pool('dongle', 'usb', on(1, '1-1')));
  await apply(pool('dongle', 'usb', on(2, '1-1'), on(1, '1-1')));
  await apply(pool('dongle', 'usb', on(1, '1-7')));
  expect(await members('dongle')).toEqual(['host-1 1-7']);
});

it('creates pools together with their project and VM, and changes its devices in place', async () => {
  const { host } = await remoteHost({ isOff: true });
  const { tofu, apply, refusal, devicesOf } = workspace(host);
  for (const kind of ['gpu', 'gpu', 'usb'] as const) devicesOf(1).add(kind);
  const gpu = pool('gpu', 'pci', on(1, '01:00.0'), on(1, '02:00.0'));
  const all = (vm: Values, pools = ['gpu', 'dongle']): Configuration => ({
    ...gpu,
    ...pool('dongle', 'usb', on(1, '1-1')),
    'holdfast_project.shop': { name: 'shop', pools },
    ...web({ project: 'shop', ...vm }),
  });
  expect(await refusal(web({ pci: ['gpu'] }))).toContain('there is no device pool gpu');
  expect(await refusal(all({ usb: ['gpu'] }))).toContain('Name it in `pci`');
  expect(await refusal(all({ pci: ['gpu'] }, []))).toContain('may not use the device pool gpu');
  expect(await refusal(all({ pci: [unknownValue], cpus: 999 }))).toContain('cpus');
  await apply(all({ pci: ['gpu'] }, ['gpu']));
  const { epoch } = host.manager.vm('web');

  expect(await apply(all({ pci: ['gpu'], usb: ['dongle'] }))).toBe('');
  await host.cluster.run(3000);
  expect(host.manager.vm('web').passedDevices).toMatchObject([{ pool: 'gpu' }, { address: '1-1' }]);
  const two = all({ pci: ['gpu:optional', 'gpu'] });
  expect(await apply(two)).toContain('Pending: pci');
  await host.cluster.run(3000);
  expect(host.manager.vm('web')).toMatchObject({ epoch, passedDevices: [{ pool: 'gpu' }] });

  const replace = 'holdfast_device_pool.gpu';
  expect((await tofu.plan(two, { replace })).errors).toContain('is named by VM web');
  expect((await (await tofu.plan(two, { destroy: true })).apply()).errors).toBe('');
  expect(await host.manager.pools.list()).toEqual([]);
});
