// A random VM with a random past goes through each way of making a VM from another, and keeps exactly what the manual says.
// SEEDS and FROM choose the seeds.

import { expect, it } from 'vitest';
import { settingKeys } from '../../../../src/model/vm/settings/values.ts';
import { vmRequestProblem } from '../../../../src/schema/vm/vm-request-check.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { addPool } from '../../../support/device-pools.ts';
import { seedCount } from '../../../support/effort.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';
import { type Site, SitePair } from '../standby/site-pair.ts';
import { kindsOfCopy, promised, settingsOf, testNetworks } from './promises.ts';
import { RandomVm, settingSamples } from './random-vm.ts';

const repository = 'shared';
const backupChecks = { vmProblem: vmRequestProblem, isSchedule: () => true };
const isInStore = (disk) => disk.storage === undefined;

/** Two clusters that have all that a VM may name. */
async function twoSites(): Promise<SitePair> {
  const pair = new SitePair({ ceph: true });
  const sites = [pair.first, pair.second];
  for (const { virtual } of sites.flatMap(({ machines }) => machines)) {
    virtual.capabilities = {
      ...virtual.capabilities,
      ...{
        bridges: ['br0', 'lab'],
        vlanBridges: ['br0'],
        machineTypes: ['pc-q35-7.1', 'pc-q35-7.2'],
      },
      ...{ hasTpm: true, firmwares: ['uefi', 'uefi-secure-boot'] },
      cpu: {
        vendor: 'AuthenticAMD',
        models: [],
        flags: ['hle'],
        missingFlags: [],
        addressBits: 46,
      },
    };
  }
  await pair.start({});
  for (const site of sites) {
    site.allowViolation('removed-by-user'); // no user removes a temporary VM
    await site.addCeph('fast');
    await addPool(site, 'gpu', 'gpu', []);
    await addPool(site, 'key', 'usb', []);
    await site.wait(
      site.manager.projects.create('shop', {
        networks: ['*'],
        storages: ['*'],
        policies: ['*'],
        pools: ['*'],
        addresses: ['192.0.2.0/24'],
      }),
    );
  }
  await pair.first.wait(pair.first.manager.firewall.create({ name: 'ssh' }));
  return pair;
}

/** The VM that `work` creates, as it is at that moment: a temporary one is soon gone. */
async function madeBy(site: Site, work: () => Promise<unknown>) {
  let made;
  site.world.observe({
    emitted({ host }, { type, vm }) {
      if (type === 'vm.created') made ??= host!.manager.vm(vm!);
    },
  });
  const outcome = await site.wait(work());
  expect(made, `no VM was made: ${JSON.stringify(outcome)}`).toBeDefined();
  return made;
}

async function remove(site: Site, { id, spec }): Promise<void> {
  if (spec.removalLock && !spec.standby)
    await site.wait(site.manager.changeVm(id, { removalLock: false }));
  await site.wait(site.manager.removeVm(id));
  await site.run(500);
}

const firstSeed = Number(process.env['FROM'] ?? 1);
const seeds = Array.from({ length: seedCount(4) }, (_, index) => firstSeed + index);

it.each(seeds)('each copy keeps what the manual says, seed %d', async (seed) => {
  const { first, second } = await twoSites();
  await new RandomVm(first, new SeededRandom(seed)).make();
  const source = first.manager.vm('web');
  const { disks, template, separateRequired, together } = source.spec;
  const hardDisks = disks.filter((disk) => !('media' in disk || 'scratch' in disk));
  async function copy(kind: string, site: Site, work: () => Promise<unknown>, options?: object) {
    const made = await madeBy(site, work);
    expect.soft(settingsOf(made), `${kind}`).toEqual(promised(kind, source, options));
    return made;
  }

  const clone = () => first.result(first.manager.cloneVm('web', { name: 'clone' }, null));
  // Two VMs cannot be both together and apart.
  if (!(template && separateRequired && together))
    await copy(template ? 'Clone of a template' : 'Clone', first, clone);

  const backup = await first.wait(first.backUp());
  const restore = (site: Site) => () =>
    site.result(
      site.manager.restores.asNewVm(
        backup.id,
        { repository, name: 'restored', ...(site === second && { identity: 'keep' }) },
        backupChecks,
        null,
      ),
    );
  await copy('Restore with a new identity', first, restore(first));

  // Whether a guest boots does not matter here.
  const timeoutMs = 1;
  const { standbys, standbyTests, backupTests } = second.manager;
  await copy('Test', second, () =>
    second
      .result(backupTests.start({ repository, backup: backup.id, timeoutMs }, null))
      .catch(String),
  );
  // Beside the original, whose identity it keeps. Without a bridged card, it is an ordinary test.
  const isJoined = source.spec.nics?.some((card) => 'bridge' in card);
  const group = { repository, backups: [backup.id], timeoutMs };
  await copy(
    isJoined ? 'Test on private networks' : 'Test',
    first,
    () => first.result(first.manager.backupTests.startGroup(group, null)),
    { bridge: isJoined ? testNetworks : '' },
  );
  expect(first.manager.vms().filter(({ name }) => name.startsWith('test-'))).toEqual([]);
  const standby = await copy('Standby', second, () =>
    second.result(standbys.add({ vm: 'web', repository }, null)),
  );
  const bridged = seed % 2 === 0 ? { bridge: 'lab' } : {};
  const test = () => second.result(standbyTests.start({ all: true, timeoutMs, ...bridged }, null));
  await copy(bridged.bridge ? 'Test on a bridge' : 'Test', second, test, bridged);
  await remove(second, standby);
  await remove(second, await copy('Restore', second, restore(second)));

  const consent = { acceptDataLoss: true };
  if (!hardDisks.every(isInStore)) {
    await first.run(3000);
    for (const { image, sizeBytes } of hardDisks.filter((disk) => !isInStore(disk))) {
      const { metadata } = second.world.ceph.addImage(image, sizeBytes);
      for (const entry of first.world.ceph.images.get(image)!.metadata) metadata.set(...entry);
    }
    const recover = () => second.manager.recoverFromStorage('fast', consent, vmRequestProblem);
    await copy('Recovery from Ceph', second, recover, { hasDisk: (disk) => !isInStore(disk) });
  }

  const stored = hardDisks.find(isInStore);
  if (stored === undefined) return;
  const survivor = first.manager.object(`web/${stored.name}`).components[0]!.host;
  for (const machine of first.machines) if (machine.name !== survivor) machine.crash();
  await first.run(8000);
  const recover = () => first.manager.recoverVm('web', { name: 'recovered', ...consent });
  await copy('Recovery', first, recover, { hasDisk: isInStore });
});

it('adds a card to a VM whose boot order is left from before it got a boot image', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const { manager } = cluster.machine('host-1');
  await cluster.makeWeb({ disks: [{ sizeBytes: MiB }], boot: 'disk', bootOrder: ['disk0'] });
  await cluster.wait(manager.changeVm('web', { boot: 'counter' }));
  const { spec } = await cluster.wait(manager.changeVm('web', { addNics: [{ user: true }] }));
  expect(spec.nics).toHaveLength(1);
});

it('draws every setting, and knows every kind of copy', () => {
  expect(settingSamples.flatMap(Object.keys)).toEqual(expect.arrayContaining([...settingKeys]));
  // The trial of an import has no source in the cluster: see ../vm/import-trial.test.ts.
  expect(kindsOfCopy).toHaveLength(11);
});
