import { expect, it } from 'vitest';
import { disk, diskId, h3, namespace, voter } from '../../../test/support/records.ts';
import { componentId, storeId } from '../../model/ids.ts';
import type { DiskRecord, NamespaceRecord, PartialReplica } from '../../model/record.ts';
import { exposuresOf } from './exposure.ts';

const [onH1, onH2] = [componentId('on-h1'), componentId('on-h2')];
const stale = { inSync: [onH1] };
const filling: PartialReplica = {
  id: componentId('partial'),
  host: h3,
  store: storeId('h3-store'),
  sizeBytes: 2 ** 20,
  stripe: 0,
  base: onH2,
  salt: '',
};
const complete = { ...filling, isComplete: true } as const;
const hasFailed = () => false;

/** What the failure of each host would cost while h2 is away. */
function costs(change: Partial<DiskRecord>, vm: Partial<NamespaceRecord> = {}, isDead = false) {
  const all = exposuresOf(namespace(1, vm), [disk(1, change)], {
    isReachable: (host) => host !== 'h2',
    isDead: (host) => isDead && host === 'h2',
    hasFailed,
  });
  return all
    .filter(({ store }) => store === null)
    .map(({ host, cost, awaited }) => [host, cost, ...awaited].join(' '));
}

it('finds no cost while all hosts are up', () => {
  const view = { isReachable: () => true, isDead: () => false, hasFailed };
  expect(exposuresOf(namespace(1), [disk(1)], view)).toEqual([]);
});

it('tells data that an absent host has from data that is nowhere else', () => {
  expect(costs(stale)).toEqual(['h1 lost', 'h3 stopped']);
  expect(costs({})).toEqual(['h1 unavailable h2', 'h3 stopped']);
  expect(costs({ ...stale, upToDate: [{ id: onH2, version: 1 }] })).toContain('h1 unavailable h2');
  expect(costs({}, {}, true)).toContain('h1 lost');
});

it('counts a partial replica once it is complete, and only with its base', () => {
  expect(costs({ ...stale, partials: [filling] })).toContain('h1 lost');
  expect(costs({ ...stale, partials: [complete] })).toContain('h1 unavailable h2');
  expect(costs({ ...stale, partials: [complete] }, {}, true)).toContain('h1 lost');
});

it('does not count a partial replica that was refused, or whose base was last seen failed', () => {
  expect(costs({ ...stale, partials: [{ ...filling, refusal: 'damaged' }] })).toContain('h1 lost');
  const isAway = (host: string) => host === 'h2';
  const view = { isReachable: (host) => !isAway(host), isDead: () => false, hasFailed: isAway };
  const [first] = exposuresOf(namespace(1), [disk(1, { ...stale, partials: [complete] })], view);
  expect(first).toMatchObject({ host: 'h1', cost: 'lost' });
});

it('relies on a base that is back only once its proof has been checked', () => {
  const view = { isReachable: () => true, isDead: () => false, hasFailed };
  const of = (partial: PartialReplica) =>
    exposuresOf(namespace(1), [disk(1, { ...stale, partials: [partial] })], view);
  expect(of(complete)).toEqual([]);
  expect(of({ ...complete, proof: 7 })[0]).toMatchObject({ mayNeedRecovery: true, awaited: [] });
});

it('lets a partial replica on the last host survive a device, and not the host', () => {
  const partials = [{ ...complete, ...voter('h1', 'h1-other') }];
  const view = { isReachable: (host: string) => host !== 'h2', isDead: () => false, hasFailed };
  const all = exposuresOf(namespace(1), [disk(1, { ...stale, partials })], view);
  expect(all.filter(({ host }) => host === 'h1')).toMatchObject([
    { store: null, cost: 'lost' },
    { store: 'h1-store', cost: 'unavailable', awaited: ['h2'] },
  ]);
});

it('goes by the actual voters, and by both groups while they change', () => {
  const moved = ['h1', 'h3', 'h4'].map((host) => voter(host));
  expect(costs({ ...stale, voters: moved }, { voters: moved })).toEqual(['h1 lost']);
  expect(costs({ ...stale, voters: moved }, { nextVoters: moved })).toContain('h3 stopped');
  const alone = { voters: [voter('h1')] };
  expect(costs({ ...stale, ...alone }, alone)).toEqual(['h1 lost']);
});

it('counts the data of an optional disk, but not its votes', () => {
  const voters = ['h1', 'h3', 'h4'].map((host) => voter(host));
  expect(costs(stale, { voters, optional: [diskId] })).toEqual(['h1 lost']);
});
