// The files that hold or prove the votes of one host of three, each with each kind of damage, while a guest writes to a
// replica on that host. Clean stops and kills of the daemon alternate; SEEDS makes each case run after both.

import { cpSync, existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RealCluster, until, withProcessGuests } from '../../e2e/support/real-cluster.ts';
import { isLongRun } from '../../support/effort.ts';
import { damageNames, damages } from './support/damages.ts';

const victim = 'host-2';
const journal = 'registers/journal.N';
/** Each file, and what the log says about its damage. */
const files = {
  [journal]: /registers\/journal\.\d+ (is damaged|is missing|has other batches)/,
  'registers/superblock.a': /a copy of the superblock/,
  'registers.end': /the end note of the journal/,
  age: /the generation file/,
};
const stops = ['stopDaemon', 'killDaemon'] as const;
let cluster: RealCluster;
let vm: string;
let changes = 0;

const storeOf = (host: string): string => join(cluster.folder, host, 'data', 'store');
const ask = (words: string): Promise<string> => cluster.ask('host-1', ...words.split(' '));

function pathOn(host: string, file: string): string {
  const names = readdirSync(join(storeOf(host), 'registers'));
  const current = names
    .filter((name) => name.startsWith('journal.'))
    .sort()
    .at(-1);
  return join(storeOf(host), file === journal ? `registers/${current}` : file);
}

/** Waits until the victim uses its store, has its replica in sync, and has advanced its generation. */
async function untilWhole(): Promise<void> {
  const api = cluster.api('host-1');
  await until('the store is used', async () => {
    // The daemon restarts after it has relearned its votes.
    const hosts = await cluster
      .api(victim)
      .hosts()
      .catch(() => []);
    return hosts.find(({ name }) => name === victim)?.storage === 'reachable';
  });
  await until('no object has a problem', async () => {
    const objects = await api.call('GET /v1/objects', { query: { problems: true } });
    return objects.length === 0;
  });
  await untilAged();
}

async function untilAged(): Promise<void> {
  const path = pathOn(victim, 'age');
  const age = (): string => (existsSync(path) ? readFileSync(path, 'utf8') : '');
  const before = age();
  await until('the generation advances', () => age() !== before);
}

beforeAll(async () => {
  cluster = new RealCluster();
  const timings = 'timings: {leaseDuration: 50s, generationInterval: 500ms}\n';
  await cluster.start(3, (config) => `${withProcessGuests(config)}${timings}`);
  await ask(`vm create web --memory 32MiB --disk 16MiB --storage-hosts host-1,${victim},host-3`);
  await ask('vm start web --on host-1');
  vm = (await cluster.api('host-1').vm('web')).id;
  await untilWhole();
});

afterAll(() => cluster.end());

describe.each(Object.entries(files))('%s', (file, report) => {
  const cases = damageNames.flatMap((damage, index) =>
    stops
      .filter((_, turn) => isLongRun || turn === index % 2)
      .map((stop) => [damage, stop] as const),
  );
  it.each(cases)('is repaired: %s, after %s', async (damage, stop) => {
    const older = join(cluster.folder, 'older');
    cpSync(pathOn(victim, file), older);
    const guest = cluster.guestOf('host-1', vm);
    const { size } = statSync(pathOn(victim, journal));
    const body = { changes: [{ vm, service: 'test', key: 'count', value: ++changes }] };
    await cluster.api('host-1').call('PUT /v1/metadata', { body });
    await until('the victim has voted', () => statSync(pathOn(victim, journal)).size > size);
    // When the second generation is written, the end note has the first one, and the journal's end.
    await untilAged();
    await untilAged();
    await cluster[stop](victim);
    const logOffset = statSync(cluster.log(victim)).size;
    const offset = file === journal ? size : 20;
    damages[damage]({ path: pathOn(victim, file), older, like: pathOn('host-3', file), offset });
    await cluster.boot(victim);
    await untilWhole();
    // An older superblock or note is also what a crash leaves.
    const mayBeSilent = damage === 'an older version' && file !== journal && file !== 'age';
    const log = readFileSync(cluster.log(victim)).subarray(logOffset).toString();
    if (!mayBeSilent) expect(log).toMatch(report);
    const { wrote } = cluster.reports('host-1', vm);
    await until('the guest writes', () => cluster.reports('host-1', vm).wrote > wrote);
    expect(cluster.guestOf('host-1', vm)).toBe(guest);
  });
});
