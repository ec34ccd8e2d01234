// Sequences of all that changes a VM's disks or ends its guest, with backups to two repositories in between. The simulator
// builds each incremental backup from its parent and its dirty bitmap, and compares it with the disk. `SEEDS=300` tries
// more random sequences, and `FIRST_SEED` says where they begin.

import { expect, it, onTestFailed } from 'vitest';
import { seedCount } from '../../../support/effort.ts';
import {
  ChangingWeb,
  type Effect,
  events,
  type Repository,
  repositories,
  Unreached,
  type WebEvent,
} from './changing-web.ts';

type EventName = keyof typeof events;
const names = Object.keys(events) as EventName[];
const firstSeed = Number(process.env['FIRST_SEED'] ?? 1);
const seeds = Array.from({ length: seedCount(3) }, (_, index) => firstSeed + index);

async function history(seed: number) {
  const web = await ChangingWeb.running(seed);
  const story: string[] = [];
  onTestFailed(() => console.log(story.join('\n')));
  /** The effects of what has happened since the last backup to each repository. */
  const since: Record<Repository, Effect[]> = { near: ['first'], far: ['first'] };

  async function happen(name: EventName): Promise<void> {
    const { power, effect, run }: WebEvent = events[name];
    story.push(name);
    if (power === 'on' && web.owner === undefined) await web.start();
    if (power === 'off') await web.stop();
    const had = await run(web).then(
      () => effect,
      (error: unknown) => (error instanceof Unreached ? 'any' : Promise.reject(error)),
    );
    await web.settle();
    for (const repository of repositories) since[repository].push(had);
  }

  /** It must be incremental unless something has voided the changes, and say why if something has. */
  async function backUp(repository: Repository): Promise<Effect> {
    const { fullReads = [], incremental } = await web.backUp(repository);
    const found = fullReads.find(({ disk }) => disk === 'disk0')?.reason ?? 'kept';
    story.push(`backup to ${repository}: ${found}`);
    expect(web.cluster.world.copies.wrongBackups).toEqual([]);
    const effects = since[repository].splice(0).filter((effect) => effect !== 'kept');
    if (effects.length === 0) expect([incremental, fullReads]).toEqual([true, []]);
    else if (effects.some((effect) => effect !== 'any')) expect(found).not.toBe('kept');
    return found;
  }

  await backUp('near');
  return { web, happen, backUp };
}

it('is incremental after each event that keeps the changes, and says why after each other', async () => {
  const { web, happen, backUp } = await history(1);
  const { copies } = web.cluster.world;
  for (const name of names) {
    const { effect } = events[name];
    const skippedBefore = copies.skippedBlocks;
    await happen(name);
    const found = await backUp('near');
    if (effect !== 'any') expect(found, name).toBe(effect);
    if (found === 'kept') expect(copies.skippedBlocks, name).toBeGreaterThan(skippedBefore);
  }
});

it.each(seeds)('each backup equals its disks, seed %d', async (seed) => {
  const { web, happen, backUp } = await history(seed);
  const { random } = web;
  await backUp('far');
  for (let count = 0; count < 5; count += 1) {
    await happen(random.pick(names));
    if (random.chance(0.4)) await backUp(random.pick(repositories));
  }
  for (const repository of repositories) await backUp(repository);
});
