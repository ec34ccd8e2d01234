// Changes of a VM's definition, and reboots, also while hosts fail.

import { afterEach, describe, expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import type { Cluster } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';
import { disks, MiB, threeHosts } from './support.ts';

const seeds = firstOf(
  2,
  Array.from({ length: 12 }, (_, index) => index + 1),
);
let cluster: Cluster;
afterEach(() => cluster.assertSafe());

const on = (host: string) => cluster.machine(host).manager;

async function running(request = {}, seed = 1): Promise<void> {
  cluster = await threeHosts([], seed);
  await cluster.runWeb({ disks, ...request });
}

describe('a change', () => {
  it('of memory and CPUs is pending, across a daemon restart, until the next start', async () => {
    await running();
    await cluster.wait(on('host-2').changeVm('web', { memoryBytes: 128 * MiB }));
    await cluster.wait(on('host-3').changeVm('web', { cpus: 2, priority: 'high' }));
    cluster.machine('host-1').killDaemon();
    await cluster.machine('host-1').boot();
    await cluster.run(3000);
    expect(on('host-2').vm('web').pending).toEqual([
      { field: 'cpus', active: 1 },
      { field: 'memoryBytes', active: 96 * MiB },
    ]);
    expect(on('host-2').metadata('ha', 'protection').values[0]?.value).toMatchObject({
      protected: true,
      priority: 'high',
      memoryBytes: 128 * MiB,
    });
    cluster.machine('host-1').crash();
    await cluster.run(7000);
    expect(on('host-2').vm('web')).toMatchObject({ power: 'running', pending: [] });
  });

  it('that is taken back is no longer pending', async () => {
    await running();
    await cluster.wait(on('host-1').changeVm('web', { addNics: [{ user: true }] }));
    expect(on('host-1').vm('web').pending).toContainEqual({ field: 'nics', active: null });
    await cluster.wait(on('host-1').changeVm('web', { nics: { nic0: null } }));
    expect(on('host-1').vm('web').pending).toEqual([]);
  });

  it('of one card keeps the MAC and PCI addresses of all', async () => {
    await running({ nics: [{ user: true }, { user: true }] });
    const before = on('host-1').vm('web').spec;
    const nics = { nic0: null, nic1: { user: true, model: 'e1000e' } };
    const { spec } = await cluster.wait(on('host-1').changeVm('web', { nics }));
    expect(spec.nics).toEqual([{ ...before.nics[1], model: 'e1000e' }]);
    const { nic0: _, ...others } = before.hardware.pci;
    expect(spec.hardware.pci).toEqual(others);
  });

  it('of the name frees the old one and carries over to VMs that start after it', async () => {
    await running();
    const db = { name: 'db', memoryBytes: 96 * MiB, disks, after: ['web'] };
    await cluster.wait(on('host-1').createVm(db));
    await expect(cluster.wait(on('host-2').changeVm('web', { name: 'db' }))).rejects.toThrow(
      'There is a VM named db already',
    );
    await cluster.wait(on('host-2').changeVm('web', { name: 'shop' }));
    await cluster.run(1000);
    expect(on('host-3').vm('shop').power).toBe('running');
    expect(on('host-3').vm('db').spec.after).toEqual(['shop']);
    expect(() => on('host-3').vm('web')).toThrow('There is no VM web');
  });

  it.each([{ cpus: 64 }, { memoryBytes: 2 ** 40 }])(
    'to %j, which no host has, is refused',
    async (change) => {
      await running();
      await expect(cluster.wait(on('host-2').changeVm('web', change))).rejects.toThrow(
        'No host can run VM web',
      );
    },
  );

  it('that removes a card and adds it again keeps its static address', async () => {
    const cloudInit = { ip: { nic0: { address: '192.0.2.5/24' } } };
    await running({ nics: [{ user: true }], cloudInit });
    await cluster.wait(on('host-2').changeVm('web', { nics: { nic0: null } }));
    const { spec } = await cluster.wait(
      on('host-2').changeVm('web', { addNics: [{ user: true }] }),
    );
    expect(spec.cloudInit).toEqual(cloudInit);
  });

  it('turns protection on for a running VM', async () => {
    await running({ protected: false });
    await cluster.wait(on('host-2').changeVm('web', { protected: true }));
    await cluster.until(() => on('host-3').vm('web').protection.status === 'protected', 3000);
    cluster.machine('host-1').crash();
    await cluster.run(7000);
    expect(cluster.running('web')).toHaveLength(1);
  });

  it('of protection does not start a VM that is off', async () => {
    cluster = await threeHosts();
    await cluster.makeWeb({ disks, protected: false });
    await cluster.wait(on('host-2').changeVm('web', { protected: true }));
    await cluster.run(10_000);
    expect(cluster.boots('web')).toBe(0);
  });

  it.each(seeds)(
    'turns protection off although it is just being recorded (seed %i)',
    async (seed) => {
      cluster = await threeHosts([], seed);
      await cluster.makeWeb({ disks });
      const started = on('host-1').startVm('web', { on: hostId('host-1') });
      await cluster.until(() => cluster.running('web').length > 0, 5000, 1);
      await cluster.run(new SeededRandom(seed).next() * 4);
      await cluster.wait(on('host-3').changeVm('web', { protected: false }));
      await cluster.wait(started);
      await cluster.run(5000);
      cluster.machine('host-1').crash();
      await cluster.run(15_000);
      expect(cluster.boots('web')).toBe(1);
    },
  );
});

describe('a reboot', () => {
  it('applies pending changes on the same host, and HA sees no failure', async () => {
    await running();
    await cluster.wait(on('host-2').changeVm('web', { cpus: 2 }));
    await cluster.wait(on('host-2').rebootVm('web'));
    await cluster.run(5000);
    expect(cluster.boots('web')).toBe(2);
    expect(on('host-3').vm('web')).toMatchObject({
      power: 'running',
      host: 'host-1',
      pending: [],
      protection: { status: 'protected' },
    });
    expect(cluster.machines.flatMap(({ manager }) => manager.recoveries())).toEqual([]);
  });

  it.each([
    [{ addNics: [{ bridge: 'br1' }] }, 'host-1 has no bridge br1'],
    [{ affinity: { hosts: ['host-2'], required: true } }, 'it may run only on host-2'],
  ])('leaves the guest running if its host cannot start it after %j', async (change, why) => {
    cluster = await threeHosts([{}, { bridges: ['br1'] }]);
    await cluster.runWeb({ disks });
    await cluster.wait(on('host-2').changeVm('web', change));
    await expect(cluster.wait(on('host-2').rebootVm('web'))).rejects.toThrow(why);
    await cluster.run(2000);
    expect([cluster.running('web'), cluster.boots('web')]).toEqual([['host-1'], 1]);
  });

  it('ends with a running VM if the daemon dies while the guest shuts down', async () => {
    await running();
    on('host-2')
      .rebootVm('web')
      .catch(() => undefined);
    await cluster.run(100);
    expect(cluster.machine('host-1').guest('web').state).toBe('running');
    cluster.machine('host-1').killDaemon();
    await cluster.run(500);
    await cluster.machine('host-1').boot();
    await cluster.run(15_000);
    expect([cluster.running('web').length, cluster.boots('web')]).toEqual([1, 2]);
  });

  it('is refused for a VM that is off', async () => {
    cluster = await threeHosts();
    await cluster.makeWeb({ disks });
    await expect(cluster.wait(on('host-2').rebootVm('web'))).rejects.toThrow('is not running');
  });

  /** Begins a reboot, and returns at a random moment within the time that one takes. */
  async function intoReboot(seed: number): Promise<void> {
    await running({}, seed);
    const begunMs = cluster.now();
    await cluster.wait(on('host-2').rebootVm('web'));
    const takesMs = cluster.now() - begunMs;
    await cluster.run(3000);
    on('host-2')
      .rebootVm('web')
      .catch(() => undefined);
    await cluster.run(new SeededRandom(seed).next() * takesMs);
  }

  it.each(seeds)('ends with a running VM if its host dies meanwhile (seed %i)', async (seed) => {
    await intoReboot(seed);
    cluster.machine('host-1').crash();
    await cluster.run(15_000);
    expect(cluster.running('web')).toHaveLength(1);
  });

  it.each(seeds)(
    'ends with a VM that stays off if it is stopped meanwhile (seed %i)',
    async (seed) => {
      await intoReboot(seed);
      await cluster.wait(on('host-3').stopVm('web', { force: seed % 2 === 0 }));
      await cluster.run(15_000);
      expect(cluster.running('web')).toEqual([]);
      expect(on('host-2').vm('web').protection.status).toBe('unprotected');
    },
  );
});
