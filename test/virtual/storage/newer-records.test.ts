// Records that a newer build has written: this build votes on them and otherwise leaves them alone.

import { beforeEach, expect, it } from 'vitest';
import { incarnation, objectId } from '../../../src/model/ids.ts';
import { timings } from '../../../src/model/limits.ts';
import { votingOf } from '../../../src/model/record.ts';
import { noProbe } from '../../../src/ports/probe.ts';
import { Proposer } from '../../../src/storage/register/proposer.ts';
import { VoterTimeouts } from '../../../src/storage/register/timeouts.ts';
import { LeaseWorld } from '../../support/lease-world.ts';

const repairDelayMs = 5000;
const refused = { code: 'upgrade-required', message: expect.stringContaining('"warp"') };
let world: LeaseWorld;
let vm;
let proposals = 0;

const store = (index = 0) => world.hosts[index].store;
const records = (index = 0) =>
  store(index)
    .exportEntries(vm)
    .map(({ record }) => record);
const componentFiles = () =>
  world.hosts.flatMap(({ disk }) =>
    [...disk.files.keys()].filter((name) => name.startsWith('components/')),
  );

/** Changes or creates a record through its voters, as a newer build on the first host would. */
async function writeAsNewerBuild(known, change, { create = false, isAnnounced = true } = {}) {
  const { peer, clock } = world.hosts[0];
  proposals += 1;
  const proposer = new Proposer({
    peer,
    clock,
    random: world.random,
    probe: noProbe,
    timings,
    timeouts: new VoterTimeouts(timings, () => 0),
    incarnation: incarnation(proposals),
    onCommitted(record, ballot) {
      for (const host of isAnnounced ? peer.connected() : []) {
        peer.send(host, 'directory.announce', [{ record, ballot }]);
      }
    },
  });
  const target = { object: known.id, voting: votingOf(known), create };
  const decide = (current) => {
    const base = current ?? known;
    return { write: { ...base, ...change(base), revision: base.revision + 1 } };
  };
  const outcome = await world.clock.wait(
    new Promise((resolve) => proposer.change(target, decide, {}, resolve)),
  );
  proposer.stop();
  expect(outcome.status).toBe('committed');
  if (isAnnounced) await world.clock.run(100);
  return outcome.record;
}

beforeEach(async () => {
  world = new LeaseWorld({ seed: 1, hosts: 4, timings: { repairDelayMs } });
  await world.boot();
  const disks = [
    { name: 'disk0', sizeBytes: 2 ** 20, policy: { failuresToTolerate: 1, stripes: 1 } },
  ];
  const spec = { name: 'web', cpus: 1, memoryBytes: 0, boot: 'none', disks };
  const hosts = world.hosts.slice(0, 3).map(({ name }) => name);
  vm = await world.clock.wait(
    store().createVm({ ...spec, protected: false, priority: 'medium' }, { hosts }),
  );
  await world.clock.run(100);
});

it.each([
  ['VM', 0],
  ['disk', 1],
])('a %s with an unknown need is not locked, changed or removed', async (_, index) => {
  await writeAsNewerBuild(records()[index], () => ({ needs: ['warp'] }));
  const before = [records(), componentFiles()];
  const policy = { failuresToTolerate: 0, stripes: 1 };
  await expect(world.clock.wait(store(1).lock(vm))).rejects.toMatchObject(refused);
  await expect(world.clock.wait(store(1).removeVm(vm))).rejects.toMatchObject(refused);
  await expect(world.clock.wait(store(1).setDiskPolicy(vm, 'disk0', policy))).rejects.toMatchObject(
    refused,
  );
  await world.clock.run(30_000);
  expect([records(), componentFiles()]).toEqual(before);
});

it('a host that has not heard of the need is refused by the register', async () => {
  await writeAsNewerBuild(records()[0], () => ({ needs: ['warp'] }), { isAnnounced: false });
  expect(records(3)[0].needs).toBeUndefined();
  await expect(world.clock.wait(store(3).lock(vm))).rejects.toMatchObject(refused);
});

it('a lock holder does not open such a disk, nor change such a VM, and can release the lock', async () => {
  const epoch = await world.clock.wait(store().lock(vm));
  for (const record of records()) await writeAsNewerBuild(record, () => ({ needs: ['warp'] }));
  await expect(world.clock.wait(store().openDisks(vm, { epoch }))).rejects.toMatchObject(refused);
  await expect(
    world.clock.wait(store().changeSpec(vm, { disk: 'disk0', required: false })),
  ).rejects.toMatchObject(refused);
  await world.clock.wait(store().unlock(vm, epoch));
  expect(records()[0].lock.holder).toBeNull();
});

it.each([
  [[], true],
  [['warp'], false],
])('with the needs %j, a lost host is replaced: %s', async (needs, isRepaired) => {
  for (const record of records()) await writeAsNewerBuild(record, () => ({ needs }));
  const lost = world.hosts[1];
  lost.crash(true);
  await world.clock.run(repairDelayMs + 30_000);
  const namesLost = records().map((record) =>
    JSON.stringify([record.voters, record.blueprint]).includes(`"${lost.name}"`),
  );
  expect(namesLost).toEqual([!isRepaired, !isRepaired]);
});

it('components that the known fields of such a disk no longer name are kept', async () => {
  const before = componentFiles();
  await writeAsNewerBuild(records()[1], ({ blueprint }) => ({
    needs: ['warp'],
    blueprint: { ...blueprint, mirrors: blueprint.mirrors.slice(0, 1) },
    parity: blueprint.mirrors.slice(1),
  }));
  world.hosts[1].crash(false);
  await world.hosts[1].boot();
  await world.clock.run(30_000);
  expect(componentFiles()).toEqual(before);
});

it('a record of an unknown kind is voted on, and survives restarts and the removal of its VM', async () => {
  const { policy, voters } = records()[0];
  const first = { kind: 'snapshot', id: objectId('snap'), vm, revision: 0, policy, voters };
  await writeAsNewerBuild(first, () => ({ layers: 1 }), { create: true });
  await world.clock.wait(store().removeVm(vm));
  for (const host of world.hosts) host.crash(true);
  for (const host of world.hosts) await host.boot();
  world.hosts[2].crash(true);
  await world.clock.run(repairDelayMs + 30_000);
  const last = await writeAsNewerBuild(first, ({ layers }) => ({ layers: layers + 1 }));
  expect(last).toEqual({ ...first, revision: 2, layers: 2 });
});

it('unknown fields, also of the lock, survive locking, opening and releasing', async () => {
  await writeAsNewerBuild(records()[0], ({ lock }) => ({
    tags: ['a'],
    lock: { ...lock, to: 'b' },
  }));
  await writeAsNewerBuild(records()[1], () => ({ label: 'root' }));
  const epoch = await world.clock.wait(store(1).lock(vm, { use: 'serve' }));
  const disks = await world.clock.wait(store(1).openDisks(vm, { epoch }));
  await world.clock.wait(disks.close());
  await world.clock.wait(store(1).unlock(vm, epoch));
  const [namespace, disk] = records(1);
  expect(namespace.lock).toEqual({ holder: null, epoch, to: 'b' });
  expect([namespace.tags, disk.label, disk.fence.epoch]).toEqual([['a'], 'root', epoch]);
});
