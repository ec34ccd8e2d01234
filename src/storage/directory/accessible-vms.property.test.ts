// Compares the index of accessible VMs, and of values, with the plain functions. Records are random and hosts come and
// go. After each step the answers must be the same as after a look at every record.

import { describe, expect, it } from 'vitest';
import { seedCount } from '../../../test/support/effort.ts';
import { fc } from '../../../test/support/fast-check.ts';
import { ballot, disk as diskRecord, namespace } from '../../../test/support/records.ts';
import { componentId, epoch, hostId, objectId, storeId, type VmId, vmId } from '../../model/ids.ts';
import type { Metadata, ObjectRecord } from '../../model/record.ts';
import { objectAccessibility, vmAccessibility } from './accessibility.ts';
import { AccessibleVms } from './accessible-vms.ts';
import { createDirectory } from './directory.ts';
import { Values, valueIn } from './values.ts';

const hosts = 4;
const disksPerVm = 3;
const vmNumber = fc.nat(7);
const diskNumber = fc.nat(disksPerVm - 1);

/** A host and one of the two stores that it may have. Mostly the first one, because otherwise hardly any VM would be
 * accessible. */
const place = fc
  .tuple(fc.nat(hosts - 1), fc.constantFrom(...Array.from({ length: 15 }, () => 0), 1))
  .map(([host, store]) => ({ host: hostId(`h${host}`), store: storeId(`h${host}.s${store}`) }));
const voter = place.map((where) => ({ ...where, joined: 1 }));
const group = fc.oneof(
  { weight: 9, arbitrary: fc.array(voter, { minLength: 3, maxLength: 5 }) },
  { weight: 1, arbitrary: fc.array(voter, { maxLength: 2 }) },
);
const voting = fc
  .record({ voters: group, nextVoters: fc.option(group, { nil: undefined, freq: 4 }) })
  .map(({ voters, nextVoters }) => ({ voters, ...(nextVoters && { nextVoters }) }));

const metadata = fc.dictionary(
  fc.constantFrom('ha', 'backup'),
  fc.dictionary(fc.constantFrom('protection', 'last'), fc.nat(3), { noNullPrototype: true }),
  { noNullPrototype: true },
) as fc.Arbitrary<Metadata>;

const namespaceStep = fc.record({
  step: fc.constant('namespace' as const),
  vm: vmNumber,
  /** Sometimes a second object says that it is the namespace object of this VM. */
  twin: fc.constantFrom('', '', '', '', 'x'),
  voting,
  disks: fc.uniqueArray(diskNumber, { maxLength: 2 }),
  optional: fc.uniqueArray(diskNumber, { maxLength: 2 }),
  metadata,
});
const diskStep = fc.integer({ min: 1, max: 3 }).chain((stripes) =>
  fc.record({
    step: fc.constant('disk' as const),
    vm: vmNumber,
    disk: diskNumber,
    voting,
    mirrors: fc.array(fc.array(place, { minLength: stripes, maxLength: stripes }), {
      minLength: 1,
      maxLength: 4,
    }),
    stale: fc.uniqueArray(fc.nat(11), { maxLength: 3 }),
  }),
);
const step = fc.oneof(
  { weight: 3, arbitrary: namespaceStep },
  { weight: 4, arbitrary: diskStep },
  // The same objects with another in-sync set, lock or metadata, which is what changes most often.
  {
    weight: 4,
    arbitrary: fc.record({
      step: fc.constant('small' as const),
      which: fc.nat(20),
      stale: fc.uniqueArray(fc.nat(11), { maxLength: 3 }),
      metadata: fc.option(metadata, { nil: undefined }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ step: fc.constant('delete' as const), which: fc.nat(20) }),
  },
  {
    weight: 12,
    arbitrary: fc.record({
      step: fc.constant('hosts' as const),
      /** Nobody asks before the next step. */
      isUnseen: fc.boolean(),
      down: fc.oneof(
        fc.uniqueArray(fc.nat(hosts - 1), { maxLength: 1 }),
        fc.uniqueArray(fc.nat(hosts - 1), { maxLength: hosts }),
      ),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ step: fc.constant('replace' as const), host: fc.nat(hosts - 1) }),
  },
);

type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

/** The initial VMs of the cluster, all of them intact. */
const wholeVms = [0, 1, 2, 3].flatMap((vm): Step[] => {
  const at = (host: number) => ({
    host: hostId(`h${host % hosts}`),
    store: storeId(`h${host % hosts}.s0`),
  });
  const voting = { voters: [vm, vm + 1, vm + 2].map((host) => ({ ...at(host), joined: 1 })) };
  const mirrors = [[at(vm)], [at(vm + 1)]];
  return [
    { step: 'namespace', vm, twin: '', voting, disks: [0], optional: [], metadata: {} },
    { step: 'disk', vm, disk: 0, voting, mirrors, stale: [] },
  ];
});

describe('the index of accessible VMs', () => {
  it('says after each step what a look at every record says', async () => {
    const numRuns = seedCount(30, 150);
    let flips = 0;
    await fc.assert(
      fc.property(
        fc.array(step, { minLength: 1, maxLength: 60, size: 'max' }),
        fc.nat(20),
        (steps, startAt) => {
          const up = Array.from({ length: hosts }, () => true);
          const storeOf = Array.from({ length: hosts }, () => 0);
          const reachable = (host: string, store: string) => {
            const number = Number(host[1]);
            return up[number] === true && store === `h${number}.s${storeOf[number]}`;
          };
          const directory = createDirectory();
          let counter = 0;
          const update = (record: ObjectRecord) => {
            counter += 1;
            // Cloned, as if it came from the network: nothing is shared with the previous record.
            directory.update({ record: structuredClone(record), ballot: ballot(counter) });
          };
          const isAccessible = (vm: VmId) => {
            const record = directory.namespace(vm);
            return record !== null && vmAccessibility(directory, record, reachable).accessible;
          };
          const take = (one: (typeof steps)[number]): VmId | null => {
            if (one.step === 'hosts')
              up.forEach((_, host) => (up[host] = !one.down.includes(host)));
            if (one.step === 'replace') storeOf[one.host] = 1 - (storeOf[one.host] ?? 0);
            if (one.step === 'hosts' || one.step === 'replace') return null;
            const record = recordOf(
              one,
              [...directory.entries()].map((entry) => entry.record),
            );
            if (record === null) return null;
            update(record);
            return record.vm;
          };

          for (const one of [...wholeVms, ...steps.slice(0, startAt)]) take(one);
          const index = new AccessibleVms(directory, reachable);
          const ofNamespaces = new AccessibleVms(directory, reachable, 'namespace');
          const values = new Values(directory, index);
          let called = 0;
          let met = 0;
          index.onMet(() => {
            met += 1;
          });
          index.onPending(() => {
            called += 1;
          });
          const told = new Set<VmId>();
          const tellNews = () => {
            const now = directory.namespaces().map(({ vm }) => vm);
            for (const vm of told) if (!isAccessible(vm)) told.delete(vm);
            const news = now.filter((vm) => isAccessible(vm) && !told.has(vm));
            for (const vm of news) told.add(vm);
            const before = called;
            const taken = index.takeNewlyAccessible();
            // A VM may have become inaccessible and accessible again in between, which is news, too.
            expect(taken).toEqual(now.filter((vm) => taken.includes(vm) && isAccessible(vm)));
            expect(taken).toEqual(expect.arrayContaining(news));
            if (news.length > 0) expect(before).toBeGreaterThan(0);
            // A listener that is only told that something became accessible must miss nothing. What was accessible at
            // the start was reported to nobody.
            if (hasStarted && news.length > 0) expect(met).toBeGreaterThan(0);
            called = 0;
            met = 0;
            flips += news.length;
          };
          let hasStarted = false;
          index.refresh();
          tellNews();
          hasStarted = true;

          for (const one of steps.slice(startAt)) {
            const before = new Set(directory.namespaces().map(({ vm }) => vm));
            const changed = take(one);
            // A new VM is judged by the hosts as they are now, with no look before.
            if (changed !== null && !before.has(changed)) {
              expect(index.get(changed)?.unmet === 0).toBe(isAccessible(changed));
            }
            for (const { vm } of directory.namespaces())
              expect(index.isAccessibleNow(vm)).toBe(isAccessible(vm));
            if (one.step === 'hosts' && one.isUnseen) continue;
            index.refresh();
            ofNamespaces.refresh();
            const records = directory.namespaces();
            for (const record of records) {
              const { accessible } = objectAccessibility(record, reachable);
              expect(ofNamespaces.get(record.vm)?.unmet === 0).toBe(accessible);
            }
            for (const { vm } of records) {
              expect([vm, index.get(vm)?.unmet === 0]).toEqual([vm, isAccessible(vm)]);
            }
            for (const number of [0, 1, 2, 3, 4, 5, 6, 7]) {
              const vm = vmId(`vm${number}`);
              expect(index.get(vm) === null).toBe(directory.namespace(vm) === null);
            }
            const orders = records.map(({ vm }) => index.get(vm)?.order ?? -1);
            expect(orders).toEqual([...orders].sort((a, b) => a - b));
            tellNews();
            for (const [service, key] of [
              ['ha', 'protection'],
              ['backup', 'last'],
            ] as const) {
              const found = values.all(service, key).map(({ answer }) => [answer.vm, answer.value]);
              expect(found).toEqual(
                records.flatMap((record) => {
                  const value = valueIn(record.metadata, service, key);
                  return value === undefined ? [] : [[record.vm, value]];
                }),
              );
            }
          }
        },
      ),
      { numRuns },
    );
    // Most steps must not be about VMs that nobody can reach.
    expect(flips).toBeGreaterThan(1000 * Math.min(1, numRuns / 150));
  });

  it('tells again what was out of reach when somebody looked, though it was not when the news were taken', () => {
    let isReachable = true;
    const directory = createDirectory();
    const index = new AccessibleVms(directory, () => isReachable);
    const at = { host: hostId('h1'), store: storeId('s1'), joined: 1 };
    const record = namespace(1, { vm: vmId('vm1'), voters: [at], disks: [] });
    directory.update({ record, ballot: ballot(1) });
    expect(index.takeNewlyAccessible()).toEqual([vmId('vm1')]);
    for (const isNow of [false, true]) {
      isReachable = isNow;
      index.refresh();
    }
    expect(index.takeNewlyAccessible()).toEqual([vmId('vm1')]);
    expect(index.takeNewlyAccessible()).toEqual([]);
  });

  it('forgets keys that nobody asks for any more, and knows them again', () => {
    const directory = createDirectory();
    const values = new Values(directory, new AccessibleVms(directory, () => true));
    const all = (key: string) => values.all('ha', key).map(({ answer }) => answer.value);
    expect(all('k0')).toEqual([]);
    for (let number = 1; number < 40; number += 1) expect(all(`k${number}`)).toEqual([]);
    const record = namespace(1, {
      vm: vmId('vm1'),
      voters: [],
      disks: [],
      metadata: { ha: { k0: 5, k39: 6 } },
    });
    directory.update({ record, ballot: ballot(1) });
    expect([all('k0'), all('k39')]).toEqual([[5], [6]]);
  });
});

/** The record that results from the step; null if there is none to change. */
function recordOf(
  one: Exclude<Step, { step: 'hosts' | 'replace' }>,
  known: readonly ObjectRecord[],
): ObjectRecord | null {
  if (one.step === 'namespace') {
    const disks = one.disks.map((disk) => objectId(`vm${one.vm}.disk${disk}`));
    const optional = one.optional.map((disk) => objectId(`vm${one.vm}.disk${disk}`));
    return namespace(1, {
      ...one.voting,
      id: objectId(`vm${one.vm}.ns${one.twin}`),
      vm: vmId(`vm${one.vm}`),
      name: `name${one.vm}`,
      metadata: one.metadata,
      disks,
      ...(optional.length > 0 && { optional }),
    });
  }
  if (one.step === 'disk') {
    const mirrors = one.mirrors.map((places, mirror) => ({
      stripes: places.map((where, stripe) => ({
        ...where,
        id: componentId(`m${mirror}.s${stripe}`),
        sizeBytes: 10,
      })),
    }));
    const all = mirrors.flatMap(({ stripes }) => stripes.map(({ id }) => id));
    return diskRecord(1, {
      ...one.voting,
      id: objectId(`vm${one.vm}.disk${one.disk}`),
      vm: vmId(`vm${one.vm}`),
      name: `disk${one.disk}`,
      blueprint: { stripeBytes: 10, mirrors },
      inSync: all.filter((_, index) => !one.stale.includes(index)),
    });
  }
  const record = known[one.which % Math.max(1, known.length)];
  if (record === undefined) return null;
  if (one.step === 'delete') {
    const { id, vm, revision, policy, voters } = record;
    return { kind: 'tombstone', id, vm, revision, policy, voters };
  }
  if (record.kind === 'namespace') {
    const lock = { holder: hostId('h1'), epoch: epoch(record.lock.epoch + 1) };
    return { ...record, lock, metadata: one.metadata ?? record.metadata };
  }
  if (record.kind === 'disk') {
    const fence = { epoch: epoch(record.fence.epoch + 1), open: 1 };
    if (one.metadata !== undefined) return { ...record, fence };
    const all = record.blueprint.mirrors.flatMap(({ stripes }) => stripes.map(({ id }) => id));
    return { ...record, fence, inSync: all.filter((_, index) => !one.stale.includes(index)) };
  }
  return record;
}
