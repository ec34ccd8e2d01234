import { beforeEach, expect, it } from 'vitest';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { hostId, storeId } from '../../model/ids.ts';
import { DeviceBackoff } from './device-backoff.ts';
import { type PlacementHost, placeAnother } from './placement.ts';

const host = (name: string, freeBytes: number): PlacementHost => {
  return { host: hostId(name), kind: 'full', store: storeId(name), freeBytes };
};
const empty = host('empty', 1e12);
const usual = host('usual', 1e9);

let clock: VirtualClock;
let unfit: DeviceBackoff;

beforeEach(() => {
  clock = new VirtualClock();
  unfit = new DeviceBackoff(clock);
});

/** The host that gets one more replica; null: there is no space. */
function chosen(...hosts: PlacementHost[]): string | null {
  try {
    const fit = hosts.map((one) => unfit.apply(one));
    return placeAnother(fit, new Set(), 1e6).host;
  } catch {
    return null;
  }
}

it('prefers other devices for ten minutes to one that is not left out any more', () => {
  expect(chosen(empty, usual)).toBe('empty');
  unfit.recordFailure(empty.store, clock.now());
  expect(chosen(empty, usual)).toBe('usual');
  expect(chosen(empty)).toBe(null);
  clock.advance(60_000);
  expect(chosen(empty, usual)).toBe('usual');
  expect(chosen(empty)).toBe('empty');
  clock.advance(600_000);
  expect(chosen(empty, usual)).toBe('empty');
});

it('keeps copies at different sites all the same', () => {
  unfit.recordFailure(empty.store, clock.now());
  clock.advance(60_000);
  const first = { ...host('first', 1e9), site: 'a' };
  const hosts = [first, { ...usual, site: 'a' }, unfit.apply({ ...empty, site: 'b' })];
  expect(placeAnother(hosts, new Set([first.host]), 1e6).host).toBe('empty');
});

it('leaves a device out for as long as it took to fail, but not for hours', () => {
  const begunAtMs = clock.now();
  clock.advance(300_000);
  unfit.recordFailure(empty.store, begunAtMs);
  clock.advance(299_000);
  expect(chosen(empty)).toBe(null);
  clock.advance(1000);
  expect(chosen(empty)).toBe('empty');
  clock.advance(3_600_000);
  unfit.recordFailure(empty.store, begunAtMs);
  clock.advance(600_000);
  expect(chosen(empty)).toBe('empty');
});
