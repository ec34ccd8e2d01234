// Real hosts lose the network of their guests, with and without losing its carrier.
//
// @coveredBy src/runner/network/network-probes.test.ts
// @coveredBy test/machine/qemu/network.test.ts
// @coveredBy test/machine/qemu/probe-taps.test.ts

import { expect, test } from 'vitest';
import { setGuestUplink } from '../../src/lab/infra/guest-network.ts';
import { bridgedLab } from './support/bridged-lab.ts';

const patiently = { timeout: 90_000, interval: 250 };

test.runIf(process.getuid() === 0)(
  'a guest leaves a dead switch port alive, and an empty host reports its pulled cable',
  { timeout: 300_000 },
  async ({ signal }) => {
    const lab = await bridgedLab(signal);
    const h1 = lab.cluster.host('h1');
    const faults = async () =>
      (await h1.client.hosts()).map(({ capabilities }) => capabilities.networkFaults ?? []);
    const get = `fetch('http://192.0.2.10/').then((reply) => reply.text()).then(console.log)`;
    const boot = async () => JSON.parse(await lab.onClient(process.execPath, '-e', get)).boot;
    const devices = ['--disk=8MiB', '--nic=bridge=br0', '--ip=192.0.2.10/24'];
    await lab.holdfast(h1, 'vm', 'create', 'web', '--memory=96MiB', ...devices);
    await lab.holdfast(h1, 'vm', 'start', 'web', '--on=h2');
    await expect.poll(boot, patiently).toBeDefined();
    const before = await boot();
    expect(await faults()).toEqual([[], [], []]);

    await setGuestUplink(lab.cluster.lab.id, 1, 'silent');
    const unheard = [{ bridge: 'br0', vlan: 0, cause: 'unheard' }];
    await expect.poll(faults, patiently).toEqual([[], unheard, []]);
    await expect.poll(boot, patiently).toBe(before);

    await setGuestUplink(lab.cluster.lab.id, 1, 'unplugged');
    await expect.poll(faults, patiently).toEqual([[], [{ bridge: 'br0', cause: 'no-uplink' }], []]);
    await setGuestUplink(lab.cluster.lab.id, 1, 'up');
    await expect.poll(faults, patiently).toEqual([[], [], []]);
  },
);
