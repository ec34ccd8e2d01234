import { expect, it } from 'vitest';
import { sitesOf } from '../../../../test/support/sites.ts';
import type { DiskRecord } from '../../../model/record.ts';
import { atOnce } from '../../../ports/slices.ts';
import type { PlacementHost } from '../../placement/placement.ts';
import { planBalance, type RelocatableDisk } from './balance-plan.ts';

const GiB = 2 ** 30;

/** Devices are written `host` or `host/device`, and each disk as the devices of its replicas. */
function plan(
  devices: readonly string[],
  placed: readonly (readonly string[])[],
  more: { siteOf?: (host: string) => string; runsOn?: string; gathered?: true; fast?: string } = {},
): string[] {
  const hostOf = (store: string) => store.split('/')[0];
  const hosts = [...new Set(devices.map(hostOf))].map((host) => ({
    host,
    kind: 'full',
    devices: devices
      .filter((store) => hostOf(store) === host)
      .map((store) => ({
        store,
        name: store,
        class: store === more.fast ? 'fast' : 'large',
        totalBytes: 100 * GiB,
        freeBytes: 90 * GiB,
        placedBytes: placed.flat().filter((one) => one === store).length * GiB,
      })),
  }));
  const disks = placed.map((stores, index) => {
    const mirrors = stores.map((store) => ({
      stripes: [{ id: `${index}.${store}`, host: hostOf(store), store, sizeBytes: GiB }],
    }));
    const policy = { failuresToTolerate: 1, stripes: 1 };
    const record = { sizeBytes: GiB, policy, blueprint: { mirrors }, gathered: more.gathered };
    return {
      record: record as unknown as DiskRecord,
      name: `d${index}`,
      runsOn: more.runsOn ?? null,
    };
  });
  const sites = { ...sitesOf(), of: more.siteOf ?? (() => '') };
  return atOnce(
    planBalance(hosts as unknown as PlacementHost[], disks as RelocatableDisk[], sites),
  ).map(({ relocation }) => `${relocation.fromDevices.join()} > ${relocation.toDevices.join()}`);
}

const twice = [
  ['a', 'b'],
  ['a', 'b'],
];

it('fills a new host, and then leaves the cluster alone', () => {
  expect(plan(['a', 'b', 'c'], twice)).toEqual(['b > c']);
  expect(plan(['a', 'b', 'c'], twice.with(0, ['a', 'c']))).toEqual([]);
});

it('moves nothing for a gain of less than a tenth', () => {
  const many = Array.from({ length: 30 }, () => [
    ['a', 'b'],
    ['b', 'c'],
    ['a', 'c'],
  ]).flat();
  expect(plan(['a', 'b', 'c'], [...many, ...twice, ...twice])).toEqual([]);
});

it('fills a new device of a host, if it is of the same class', () => {
  expect(plan(['a', 'a/2', 'b'], twice)).toEqual(['a > a/2']);
  expect(plan(['a', 'a/2', 'b'], twice, { fast: 'a/2' })).toEqual([]);
});

it('leaves the replica on the host that runs the VM', () => {
  expect(plan(['a', 'b', 'c'], twice, { runsOn: 'b' })).toEqual(['a > c']);
});

it('keeps the replicas at different sites, and a gathered disk at its own', () => {
  const siteOf = (host: string) => (host === 'b' ? 'west' : 'east');
  expect(plan(['a', 'b', 'c'], twice, { siteOf })).toEqual(['a > c']);
  const apart = (host: string) => (host === 'c' ? 'west' : 'east');
  expect(plan(['a', 'b', 'c'], twice, { siteOf: apart, gathered: true })).toEqual([]);
});
