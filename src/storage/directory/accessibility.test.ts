// Compares accessibility with the simple rule: count the voters, and look for a replica of each stripe.

import { describe, expect, it } from 'vitest';
import { fc } from '../../../test/support/fast-check.ts';
import * as records from '../../../test/support/records.ts';
import { componentId, hostId, storeId } from '../../model/ids.ts';
import type { DiskRecord } from '../../model/record.ts';
import { dataHosts, objectAccessibility, vmAccessibility } from './accessibility.ts';
import { createDirectory } from './directory.ts';

const names = ['h0', 'h1', 'h2', 'h3', 'h4'];
const voters = (count: number) =>
  names.slice(0, count).map((name) => records.voter(name, `s-${name}`));

function disk(options: {
  voters: number;
  mirrors: number;
  stripes: number;
  inSync: string[];
}): DiskRecord {
  return records.disk(1, {
    policy: { failuresToTolerate: 1, stripes: options.stripes },
    voters: voters(options.voters),
    sizeBytes: 100,
    blueprint: {
      stripeBytes: 10,
      mirrors: Array.from({ length: options.mirrors }, (_, mirror) => ({
        stripes: Array.from({ length: options.stripes }, (_, stripe) => ({
          id: componentId(`m${mirror}.s${stripe}`),
          host: hostId(names[mirror] as string),
          store: storeId(`s-${names[mirror]}`),
          sizeBytes: 10,
        })),
      })),
    },
    inSync: options.inSync.map(componentId),
  });
}

describe('an object', () => {
  it('is accessible with a majority of its voters and a copy in sync of every stripe', async () => {
    const arbitrary = fc.record({
      voters: fc.constantFrom(1, 3, 5),
      mirrors: fc.integer({ min: 1, max: 3 }),
      stripes: fc.integer({ min: 1, max: 3 }),
      stale: fc.array(fc.nat(8), { maxLength: 4 }),
      down: fc.subarray(names),
      emptied: fc.subarray(names),
    });
    await fc.assert(
      fc.property(arbitrary, (world) => {
        const all = Array.from({ length: world.mirrors * world.stripes }, (_, index) => {
          return `m${Math.floor(index / world.stripes)}.s${index % world.stripes}`;
        });
        const inSync = all.filter((_, index) => !world.stale.includes(index));
        const record = disk({ ...world, inSync });
        const isUp = (name: string) => !world.down.includes(name) && !world.emptied.includes(name);
        const reachable = (host: string, store: string) =>
          !world.down.includes(host) &&
          (world.emptied.includes(host) ? 'new' : `s-${host}`) === store;
        const enough = names.slice(0, world.voters).filter(isUp).length > world.voters / 2;
        const whole = Array.from({ length: world.stripes }, (_, stripe) =>
          inSync.some((id) => id.endsWith(`.s${stripe}`) && isUp(names[Number(id[1])] as string)),
        ).every(Boolean);
        const found = objectAccessibility(record, reachable);
        expect(found.accessible).toBe(enough && whole);
        if (found.accessible) return;
        expect(found.text).toMatch(
          enough ? /no reachable in-sync replica/ : /voters that it needs/,
        );
        if (!enough) expect(found.hosts.every((host) => !isUp(host))).toBe(true);
      }),
    );
  });
});

describe('a VM', () => {
  const namespace = records.namespace(1, { voters: voters(3) });

  it('is accessible with all its objects, and names the one that is missing', () => {
    const directory = createDirectory();
    const up = () => true;
    expect(vmAccessibility(directory, namespace, up)).toMatchObject({
      accessible: false,
      object: records.diskId,
    });
    const record = disk({ voters: 3, mirrors: 2, stripes: 1, inSync: ['m1.s0'] });
    directory.update({ record, ballot: records.ballot(1) });
    expect(vmAccessibility(directory, namespace, up)).toEqual({ accessible: true });
    const without = (name: string) => (host: string) => host !== name;
    expect(vmAccessibility(directory, namespace, without('h0'))).toEqual({ accessible: true });
    const stale = vmAccessibility(directory, namespace, without('h1'));
    expect(stale).toMatchObject({ accessible: false, object: records.diskId, hosts: ['h1'] });
    expect(vmAccessibility(directory, namespace, (host) => host === 'h0')).toMatchObject({
      object: records.namespaceId,
    });
    expect(dataHosts([record])).toEqual(['h1']);
  });
});
