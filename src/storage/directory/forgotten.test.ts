// Tests on whole stores that an object stays deleted after its tombstone was dropped.

import { describe, expect, it } from 'vitest';
import { type LeaseHost, LeaseWorld } from '../../../test/support/lease-world.ts';
import { TestDisk } from '../../../test/support/virtual-ports.ts';
import { objectId } from '../../model/ids.ts';
import type { Peer } from '../../peer/peer.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import { storeFolder } from '../devices/open.ts';
import { openJournal } from '../journal/open-journal.ts';
import { encodeEntry } from '../register/acceptor-state.ts';
import { ForgottenIds } from '../register/forgotten-ids.ts';
import type { Store } from '../store.ts';
import type { DirectoryMessages, ForgottenRequest } from './messages.ts';

const timings = { tombstoneAgeMs: 2000, tombstoneIntervalMs: 300 };

/** Three hosts that have removed a VM and dropped its tombstones. `oldEntries`: its records while it existed. */
async function afterForgetting() {
  const world = new LeaseWorld({ seed: 1, hosts: 3, timings });
  await world.start(3);
  const [one, two, three] = world.hosts as [LeaseHost, LeaseHost, LeaseHost];
  const oldEntries = (one.store as Store).exportEntries(world.vm);
  await world.clock.wait((one.store as Store).removeVm(world.vm));
  await world.clock.run(4000);
  const known = peerOf(one).ask(two.name, 'directory.fetch', [world.object], 1000);
  expect(await world.clock.wait(known)).toEqual([]);
  return { world, one, two, three, oldEntries };
}

const peerOf = (host: LeaseHost) => typedPeer<DirectoryMessages>(host.peer as Peer);
const vms = (world: LeaseWorld) => world.hosts.flatMap(({ store }) => store?.vms() ?? []);

async function bootEmpty(world: LeaseWorld, host: LeaseHost): Promise<void> {
  if (host.clock !== null) host.crash(true);
  host.disk = new TestDisk(world.clock, 2 ** 30);
  await host.boot();
}

/** The number of ids in each message with which the host passes all of its ids on. */
async function pagesOf(world: LeaseWorld, host: LeaseHost): Promise<number[]> {
  const digests = new ForgottenIds().bucketDigests();
  const pages: number[] = [];
  let from: number | null = 0;
  while (from !== null) {
    const request: ForgottenRequest = { set: 'mixed', digests, from };
    const answer = await world.clock.wait(
      peerOf(host).ask(host.name, 'tombstones.forgotten', request, 1000),
    );
    pages.push(answer.objects.length);
    from = answer.next;
  }
  return pages;
}

describe('an old record of a forgotten object', () => {
  it('is refused after all hosts have lost power', async () => {
    const { world, oldEntries } = await afterForgetting();
    for (const host of world.hosts) host.crash(true);
    for (const host of world.hosts) await host.boot();
    for (const host of world.hosts) host.store?.importEntries(oldEntries);
    expect(vms(world)).toEqual([]);
  });

  it('is refused by a new store, also when the stores that dropped the tombstone are gone', async () => {
    const { world, one, two, three, oldEntries } = await afterForgetting();
    await bootEmpty(world, three);
    await world.clock.run(3000);
    for (const host of [one, two, three]) host.crash(true);
    await three.boot();
    three.store?.importEntries(oldEntries);
    expect(vms(world)).toEqual([]);
  });

  it('is removed from a new store that got it before the ids, and reaches no other', async () => {
    const { world, one, two, three, oldEntries } = await afterForgetting();
    for (const host of [one, two]) host.crash(true);
    await bootEmpty(world, three);
    three.store?.importEntries(oldEntries);
    expect(vms(world)).toHaveLength(1);
    for (const host of [one, two]) await host.boot();
    await world.clock.until(() => {
      expect([one, two].flatMap(({ store }) => store?.vms())).toEqual([]);
      return vms(world).length === 0;
    });
  });
});

describe('forgotten ids', () => {
  it('reach all hosts in messages of bounded size', async () => {
    const { world, one, two, three } = await afterForgetting();
    const objects = Array.from({ length: 12_000 }, (_, index) => objectId(`object-${index}`));
    three.crash(true);
    const folder = { disk: three.disk.attach(), folder: storeFolder, host: three.name };
    const { clock, random, log } = world;
    const journal = await clock.wait(openJournal({ ...folder, clock, random, log }));
    journal.append(encodeEntry({ committed: [], forgottenIds: objects }), () => {});
    await clock.wait(journal.close());
    await three.boot();
    await clock.run(3000);
    for (const host of [one, two]) {
      const pages = await pagesOf(world, host);
      expect(pages.reduce((sum, count) => sum + count)).toBe(objects.length);
      expect(Math.max(...pages)).toBeLessThan(5200);
    }
  });
});
