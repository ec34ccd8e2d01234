import { expect, it } from 'vitest';
import { sitesOf } from '../../../../test/support/sites.ts';
import type { StoreId } from '../../../model/ids.ts';
import { sum } from '../../../model/primitives/totals.ts';
import type { DiskRecord } from '../../../model/record.ts';
import { atOnce } from '../../../ports/slices.ts';
import type { PlacementHost } from '../../placement/placement.ts';
import { type Goal, goals } from './balance-goals.ts';
import type { BalancedDisk } from './balance-loads.ts';
import { planBalance } from './balance-plan.ts';

const GiB = 2 ** 30;

/** Amounts are GiB. Each device has 100. */
interface Disk extends Partial<Pick<BalancedDisk, 'reach'>> {
  /** The devices of its replicas; `+` joins those of a replica's stripes. */
  readonly on: readonly string[];
  readonly data?: number;
  readonly size?: number;
  readonly growth?: number;
  readonly left?: string;
  readonly record?: object;
}

interface More {
  readonly goals?: readonly Goal[];
  readonly siteOf?: (host: string) => string;
  readonly runsOn?: string;
  readonly fast?: string;
  /** What other files take. */
  readonly other?: Readonly<Record<string, number>>;
  readonly unmeasured?: string;
}

const hostOf = (store: string) => store.split('/')[0];

function diskOf(disk: Disk, index: number, runsOn: string | null): BalancedDisk {
  const { on, data = 0, size = Math.max(1, data), growth = 0, reach = 'cluster' } = disk;
  const mirrors = on.map((replica) => ({
    stripes: replica.split('+').map((store, _, all) => {
      const sizeBytes = (size * GiB) / all.length;
      return { id: `${index}.${store}`, host: hostOf(store), store, sizeBytes };
    }),
  }));
  const record = {
    id: `d${index}`,
    sizeBytes: size * GiB,
    policy: { failuresToTolerate: on.length - 1, stripes: 1 },
    blueprint: { mirrors },
    inSync: mirrors.flatMap(({ stripes }) => stripes.map(({ id }) => id)),
    ...disk.record,
  } as unknown as DiskRecord;
  const use = { dataBytes: data * GiB, growthBytes: growth * GiB };
  const formerStores = disk.left === undefined ? [] : [disk.left];
  return { record, name: record.id, use, reach, runsOn, formerStores } as BalancedDisk;
}

/** Devices are written `host` for a main device, or `host/device`. */
function plan(devices: readonly string[], placed: readonly Disk[], more: More = {}): string[] {
  const disks = placed.map((disk, index) => diskOf(disk, index, more.runsOn ?? null));
  const on = (store: string, share: (disk: BalancedDisk) => number) =>
    sum(
      disks.flatMap((disk) =>
        disk.record.blueprint.mirrors
          .flatMap(({ stripes }) => stripes)
          .map((one) => (one.store === store ? one.sizeBytes * share(disk) : 0)),
      ),
    );
  const otherOn = (store: string) => (more.other?.[store] ?? 0) * GiB;
  const dataOn = (store: string) =>
    on(store, ({ use, record }) => (use?.dataBytes ?? 0) / record.sizeBytes);
  const hosts = [...new Set(devices.map(hostOf))].map((host) => ({
    ...{ host, kind: 'full', store: host },
    devices: devices
      .filter((store) => hostOf(store) === host)
      .map((store) => ({
        ...{ store, name: store, class: store === more.fast ? 'fast' : 'large' },
        totalBytes: 100 * GiB,
        freeBytes: 100 * GiB - otherOn(store) - dataOn(store),
        placedBytes: on(store, () => 1),
        overcommit: { ratio: 2, isStrict: false },
      })),
  })) as unknown as PlacementHost[];
  const measured = new Map(
    (devices.filter((store) => store !== more.unmeasured) as StoreId[]).map((store) => [
      store,
      { store, components: {}, otherBytes: otherOn(store) },
    ]),
  );
  const sites = { ...sitesOf(), of: more.siteOf ?? (() => '') };
  const wanted = { goals: more.goals ?? goals.automatic, isImmediate: more.goals === undefined };
  return atOnce(planBalance({ hosts, disks, sites, measured, running: [], ...wanted })).map(
    ({ relocation: it }) => `${it.disk}: ${it.fromDevices.join()} > ${it.toDevices.join()}`,
  );
}

const twice = (disk: Disk): Disk[] => [disk, disk];
const requested = { goals: goals.requested };
const mirrored = { on: ['a', 'b'], data: 20 };

it('fills a new host, and then leaves the cluster alone', () => {
  expect(plan(['a', 'b', 'c'], twice(mirrored))).toEqual(['d0: b > c']);
  expect(plan(['a', 'b', 'c'], [{ ...mirrored, on: ['a', 'c'] }, mirrored])).toEqual([]);
});

it('spreads empty disks only on request, and only for a gain of a tenth', () => {
  const empty = twice({ on: ['a', 'b'] });
  expect(plan(['a', 'b', 'c'], empty)).toEqual([]);
  expect(plan(['a', 'b', 'c'], empty, requested)).toEqual(['d0: b > c']);
  const pairs = [{ on: ['a', 'b'] }, { on: ['b', 'c'] }, { on: ['a', 'c'] }];
  const many = Array.from({ length: 30 }, () => pairs).flat();
  expect(plan(['a', 'b', 'c'], [...many, ...empty, ...empty], requested)).toEqual([]);
});

it('moves the disk that grows, before the device is full', () => {
  const disks = [{ on: ['a/1'], data: 8 }, ...twice({ on: ['a/1'], data: 4, size: 50 })];
  expect(plan(['a/1', 'a/2'], disks)).toEqual([]);
  const growing = disks.map((disk, index) => ({ ...disk, growth: index === 0 ? 0 : 40 }));
  expect(plan(['a/1', 'a/2'], growing)).toEqual(['d1: a/1 > a/2']);
});

it('makes no device critical because of growth on another', () => {
  const disks = [
    { on: ['a/1'], data: 12 },
    { on: ['a/1'], data: 10, size: 95, growth: 85 },
  ];
  expect(plan(['a/1', 'a/2'], disks, { other: { 'a/2': 74 } })).toEqual(['d0: a/1 > a/2']);
  expect(plan(['a/1', 'a/2'], disks, { other: { 'a/2': 80 } })).toEqual([]);
});

it('gives simultaneous moves different targets', () => {
  const disks = ['a/1', 'b/1'].flatMap((store) => twice({ on: [store], data: 46 }));
  expect(plan(['a/1', 'b/1', 'c/1', 'c/2'], disks)).toEqual(['d2: b/1 > c/1', 'd0: a/1 > c/2']);
  expect(plan(['a/1', 'b/1', 'c/1'], disks)).toEqual(['d2: b/1 > c/1']);
});

it('never fills a target, and uses none that was not measured', () => {
  const full = twice({ on: ['a/1'], data: 50 });
  expect(plan(['a/1', 'a/2'], full, { other: { 'a/2': 40 } })).toEqual(['d0: a/1 > a/2']);
  expect(plan(['a/1', 'a/2'], full, { other: { 'a/2': 46 } })).toEqual([]);
  expect(plan(['a/1', 'a/2'], full, { unmeasured: 'a/2' })).toEqual([]);
});

it('takes another class only for a filling device, and only if the policy names none', () => {
  const fast = { fast: 'a/2' };
  expect(plan(['a/1', 'a/2'], twice({ on: ['a/1'], data: 30 }), fast)).toEqual([]);
  const filling = { on: ['a/1'], data: 42 };
  expect(plan(['a/1', 'a/2'], twice(filling), fast)).toEqual(['d0: a/1 > a/2']);
  const record = { policy: { failuresToTolerate: 0, stripes: 1, deviceClass: 'large' } };
  expect(plan(['a/1', 'a/2'], twice({ ...filling, record }), fast)).toEqual([]);
});

it('empties a system drive, and uses it only for a critical device', () => {
  expect(plan(['a', 'a/1'], [{ on: ['a'] }], { fast: 'a/1' })).toEqual(['d0: a > a/1']);
  expect(plan(['a', 'a/1'], twice({ on: ['a/1'], data: 42 }))).toEqual([]);
  expect(plan(['a', 'a/1'], twice({ on: ['a/1'], data: 46 }))).toEqual(['d0: a/1 > a']);
  expect(
    plan(
      ['a', 'a/1'],
      ['a', 'a/1'].map((store) => ({ on: [store], data: 46 })),
    ),
  ).toEqual([]);
});

it('returns to a device only from a full one', () => {
  const disk = { on: ['a/1'], left: 'a/2' };
  expect(plan(['a/1', 'a/2'], twice({ ...disk, data: 46 }))).toEqual([]);
  expect(plan(['a/1', 'a/2'], twice({ ...disk, data: 49 }))).toEqual(['d0: a/1 > a/2']);
});

it('makes room for a large replica that fits nowhere', () => {
  const small = (store: string, count: number) => Array(count).fill({ on: [store], data: 10 });
  const large = twice({ on: ['a/1'], data: 49 });
  const devices = ['a/1', 'a/2', 'a/3'];
  expect(plan(devices, [...large, ...small('a/2', 5), ...small('a/3', 6)])).toEqual([
    'd2: a/2 > a/3',
  ]);
  expect(plan(devices, [...large, ...small('a/2', 4), ...small('a/3', 7)])).toEqual([
    'd0: a/1 > a/2',
  ]);
});

it('relieves only critical devices during a repair', () => {
  const during = { goals: goals.critical };
  expect(plan(['a/1', 'a/2'], twice({ on: ['a/1'], data: 44 }), during)).toEqual([]);
  expect(plan(['a/1', 'a/2'], twice({ on: ['a/1'], data: 46 }), during)).toHaveLength(1);
});

it('moves one stripe to a device that has none of the replica', () => {
  const disks = [{ on: ['a/1+a/2'], data: 40 }];
  const other = { 'a/1': 65, 'a/3': 30 };
  expect(plan(['a/1', 'a/2', 'a/3'], disks, { other })).toEqual(['d0: a/1 > a/3']);
});

it('needs no room for the stripes that stay', () => {
  const disks = [{ on: ['a/1+a/2'], data: 140 }];
  expect(plan(['a/1', 'a/2', 'a/3'], disks, { other: { 'a/1': 28 } })).toEqual(['d0: a/1 > a/3']);
});

it('leaves a replica on the host of its VM, and a pinned one on its own', () => {
  expect(plan(['a', 'b', 'c'], twice(mirrored), { runsOn: 'b' })).toEqual(['d0: a > c']);
  expect(plan(['a', 'b', 'c'], twice({ ...mirrored, data: 49, reach: 'host' }))).toEqual([]);
});

it('keeps the replicas at different sites, and a gathered disk at its own', () => {
  const siteOf = (host: string) => (host === 'b' ? 'west' : 'east');
  const full = { ...mirrored, data: 49 };
  expect(plan(['a', 'b', 'c'], twice(full), { siteOf })).toEqual(['d0: a > c']);
  const apart = (host: string) => (host === 'c' ? 'west' : 'east');
  const gathered = twice({ ...full, record: { gathered: true } });
  expect(plan(['a', 'b', 'c'], gathered, { siteOf: apart })).toEqual([]);
});
