// The choice of stripes and devices, on hosts with a system drive and data devices of different sizes.

import { expect, it } from 'vitest';
import { fc } from '../../../test/support/fast-check.ts';
import { hostId, storeId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { devicesAt, offerOf, type PlacementDevice, type PlacementHost } from './offers.ts';
import { fillableOn, stripesFor } from './stripes.ts';

const GiB = 2 ** 30;
const thin = { failuresToTolerate: 0, stripes: 1, mayOvercommit: true, isCopy: true };

/** The first size is that of the system drive. All of each device may be used. */
function host(
  name: string,
  sizesGiB: number[],
  more: Partial<PlacementDevice>[] = [],
): PlacementHost {
  const devices = sizesGiB.map((size, at) => ({
    store: storeId(`${name}-${at}`),
    class: at === 0 ? ('large' as const) : ('fast' as const),
    freeBytes: size * GiB,
    totalBytes: size * GiB,
    fullAtPercent: 100,
    overcommit: { ratio: 2, isStrict: false },
    ...more[at],
  }));
  return { host: hostId(name), kind: 'full', store: storeId(`${name}-0`), freeBytes: 0, devices };
}

it.each([
  [100, [50, 100, 100], 1],
  [101, [50, 100, 100], 2],
  [150, [500, 100, 100], 2], // not on the system drive
  [150, [100, 100], 2], // only with the system drive
  [450, [50, 400, 100], 5],
  [999, [20, 100, 100], 2], // never filled, and the system drive adds little
  [999, [100], 1],
])('gives %d GiB on devices of %j GiB %d stripes', (sizeGiB, sizes, stripes) => {
  expect(stripesFor(thin, sizeGiB * GiB, [host('a', sizes)])).toBe(stripes);
});

it('goes by as many hosts as there are replicas, and by the policy as a minimum', () => {
  const hosts = [host('a', [9, 400]), host('b', [9, 100, 100, 100]), host('c', [9, 50, 50])];
  expect(stripesFor(thin, 250 * GiB, hosts)).toBe(1);
  expect(stripesFor({ ...thin, failuresToTolerate: 1 }, 250 * GiB, hosts)).toBe(3);
  expect(stripesFor({ ...thin, stripes: 4 }, GiB, hosts)).toBe(4);
});

it('goes by the free space for a thick disk, and for the data of a thin one', () => {
  const used = { freeBytes: 40 * GiB };
  const hosts = [host('a', [9, 100, 100, 100], [{}, used, used, used])];
  expect(stripesFor(thin, 90 * GiB, hosts)).toBe(1);
  expect(stripesFor({ ...thin, dataBytes: 60 * GiB }, 90 * GiB, hosts)).toBe(2);
  expect(stripesFor({ ...thin, mayOvercommit: false }, 90 * GiB, hosts)).toBe(3);
});

it('prefers the device that has used and provisioned less', () => {
  const choice = (...devices: Partial<PlacementDevice>[]) =>
    offerOf(host('a', [500, 100, 100], [{}, ...devices]), thin, GiB).stores;
  expect(choice({ placedBytes: 50 * GiB }, {})).toEqual(['a-2']);
  expect(choice({ freeBytes: 10 * GiB }, { placedBytes: 150 * GiB })).toEqual(['a-2']);
  expect(choice({ freeBytes: 0 }, { freeBytes: 0 })).toEqual(['a-0']);
});

it('finds the fewest stripes that the data devices can hold, as counting them out does', async () => {
  const sizes = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1, maxLength: 8 });
  await fc.assert(
    fc.property(sizes, fc.integer({ min: 1, max: 200 }), (data, sizeGiB) => {
      const one = host('a', [5, ...data]);
      const stripeBytes = (count: number) =>
        Math.ceil((sizeGiB * GiB) / limits.stripeBytes / count) * limits.stripeBytes;
      const slots = (count: number) =>
        data.reduce((sum, size) => sum + Math.floor((size * GiB) / stripeBytes(count)), 0);
      const counts = Array.from({ length: limits.maxStripes }, (_, at) => at + 1);
      const fewest = counts.find((count) => slots(count) >= count);
      fc.pre(fewest !== undefined);
      const stripes = stripesFor(thin, sizeGiB * GiB, [one]);
      expect(stripes).toBeLessThanOrEqual(fewest ?? 0);
      const offer = offerOf(one, { ...thin, stripes }, sizeGiB * GiB);
      expect(fillableOn(offer)).toBeGreaterThanOrEqual(sizeGiB * GiB);
      expect(offer.stores).not.toContain(devicesAt(one)[0]?.store);
    }),
  );
});
