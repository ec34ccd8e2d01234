// Each file of a replica with each kind of damage, on real daemons. Every cell of the matrix is a disk of its own, so one
// restart of the damaged host tests a whole slice: all files and damages, with one, two and three replicas. In one slice
// the replicas are of overlays, whose damage must never let the older data of their disks show through.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { closeSync, existsSync, openSync, readFileSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it } from 'vitest';
import { bitmapPlace, overlayBytes, placeOf } from '../../../src/model/storage/overlay-layout.ts';
import { contentBytes, summaryOffset } from '../../../src/storage/component/layout.ts';
import { RealCluster, until, withProcessGuests } from '../../e2e/support/real-cluster.ts';
import type { NbdClient } from '../crash/nbd-client.ts';
import { type Damage, damageNames, damages } from './support/damages.ts';
import { type Served, serve, serveWithin, shareWithGuest } from './support/served-disk.ts';

const MiB = 2 ** 20;
const sizeBytes = 6 * MiB;
const places = [0, 2 * MiB, 5 * MiB];
const [victim, writer] = ['host-1', 'host-2'];
const hosts = [victim, writer, 'host-3'];
const timings = `timings:
  leaseDuration: 40s
  suspectAfter: 8s
  failAfter: 12s
  componentTimeout: 8s
  scrubInterval: 60s
  repairInterval: 500ms
`;

/** The overlay has this place as a hole with its bit. */
const discarded = 2;

function partsOf(isOverlay: boolean) {
  const objectBytes = isOverlay ? overlayBytes(sizeBytes) : sizeBytes;
  const content = isOverlay
    ? {
        data: placeOf(2 * MiB) + 7,
        'zeroed blocks': bitmapPlace(0) + (places[discarded] as number) / 4096 / 8,
      }
    : { data: 2 * MiB + 7 };
  return {
    head: { header: 100, bitmap: 8192 + 40, summary: summaryOffset + 1 },
    data: { ...content, table: objectBytes + 1, log: contentBytes(objectBytes) + 60 },
  };
}
const hasPlace = (damage: Damage) => /cut|zeroed|flipped/.test(damage);
const kindsOf = (isOverlay: boolean) =>
  Object.entries(partsOf(isOverlay)).flatMap(([file, offsets]) =>
    damageNames.flatMap((damage) =>
      (hasPlace(damage) ? Object.entries(offsets) : [['whole', 0] as const]).map(
        ([part, offset]) => ({ file, damage, offset, name: `${file} file, ${damage} (${part})` }),
      ),
    ),
  );

type Cell = ReturnType<typeof kindsOf>[number] & {
  readonly isOverlay: boolean;
  /** Its name, once the snapshot is taken. */
  overlay?: string;
  readonly copies: number;
  readonly vm: string;
  readonly disk: string;
  readonly blocks: Buffer[];
};

let cluster: RealCluster;
afterEach(() => cluster.end());

const api = () => cluster.api(writer);
const nameOf = ({ vm, disk, overlay }: Cell) => `${vm}/${overlay ?? disk}`;
const objectOf = (cell: Cell) => api().call('GET /v1/objects/:object', { object: nameOf(cell) });
/** Such a cell has a VM of its own, without a guest. */
const isAlone = ({ copies, isOverlay }: Pick<Cell, 'copies' | 'isOverlay'>) =>
  copies === 1 || isOverlay;
const pathOf = (host: string, component: string, file: string) =>
  join(cluster.folder, host, 'data/store/components', `${component}.${file}`);
const copy = (from: string, to: string) => execFileSync('cp', ['--sparse=always', from, to]);

/** A disk that cannot be opened must not keep others from being read, so each single replica has a VM of its own. */
async function createCells(isOverlay: boolean): Promise<Cell[]> {
  const kinds = kindsOf(isOverlay);
  const cells: Cell[] = [];
  for (const copies of isOverlay ? [1, 2] : [1, 2, 3]) {
    const perVm = isAlone({ copies, isOverlay }) ? 1 : 13;
    for (let first = 0; first < kinds.length; first += perVm) {
      const vm = `r${copies}-${first}`;
      const own = kinds.slice(first, first + perVm);
      const policy = {
        failuresToTolerate: Math.min(1, copies - 1),
        stripes: 1,
        ...(copies === 3 && { replicas: 3 }),
      };
      const disks = Array.from({ length: own.length + (perVm === 1 ? 0 : 1) }, () => ({
        sizeBytes,
        policy,
      }));
      const body = {
        name: vm,
        memoryBytes: 16 * MiB,
        disks,
        hosts: copies === 1 ? [victim] : hosts,
      };
      await api().call('POST /v1/vms', { body });
      const skipped = disks.length - own.length;
      cells.push(
        ...own.map((kind, at) => ({
          ...kind,
          isOverlay,
          copies,
          vm,
          disk: `disk${at + skipped}`,
          blocks: [],
        })),
      );
    }
  }
  return cells;
}

/** Gives the disk its older data, and then its overlay. */
async function takeSnapshot(cell: Cell): Promise<void> {
  const { client, end } = await serveWithin(120_000, cluster, writer, cell);
  for (const offset of places) await client.write(offset, randomBytes(4096), true);
  await end();
  let task = await api().call('POST /v1/vms/:vm/snapshots', { vm: cell.vm, body: {} });
  await until(
    'the snapshot is taken',
    async () => (task = await api().task(task)).endedAt !== null,
  );
  expect(task.error).toBeNull();
  const { disks } = (await api().vm(cell.vm)).spec;
  cell.overlay = (disks.find((one) => 'overlay' in one) ?? expect.unreachable()).name;
}

/** The guests of VMs with several cells run, and the test shares their exports. The other cells are served. */
async function attach(cells: Cell[]): Promise<Map<Cell, Served>> {
  const open = new Map<Cell, Served>();
  const ids = new Map<string, string>();
  for (const cell of cells) {
    const { vm, disk } = cell;
    if (cell.isOverlay) await takeSnapshot(cell);
    if (isAlone(cell)) {
      open.set(cell, await serveWithin(120_000, cluster, writer, cell));
      continue;
    }
    if (!ids.has(vm))
      ids.set(vm, (await api().call('POST /v1/vms/:vm/start', { vm, body: { on: writer } })).id);
    open.set(cell, await shareWithGuest(cluster, writer, ids.get(vm) as string, disk));
  }
  return open;
}

async function write(open: Map<Cell, Served>, indexes: readonly number[]): Promise<void> {
  for (const [cell, { client }] of open) {
    for (const at of indexes) {
      const isZeroed = cell.isOverlay && at === discarded;
      cell.blocks[at] = isZeroed ? Buffer.alloc(4096) : randomBytes(4096);
      if (isZeroed) await client.zero(places[at] as number, 4096, 'trim');
      else await client.write(places[at] as number, cell.blocks[at], false);
    }
    await client.flush();
  }
}

type Outcome = 'right' | 'failed' | 'wrong';

function readAll({ blocks }: Cell, client: NbdClient): Promise<Outcome[]> {
  const read = (offset: number, at: number) =>
    client.read(offset, 4096).then(
      (bytes): Outcome => (bytes.equals(blocks[at] as Buffer) ? 'right' : 'wrong'),
      (): Outcome => 'failed',
    );
  // Requests wait for a last replica that cannot be opened.
  const late = sleep(60_000, 'failed' as const, { ref: false });
  return Promise.all(places.map((offset, at) => Promise.race([read(offset, at), late])));
}

async function readOnVictim(cell: Cell): Promise<Outcome[]> {
  for (;;) {
    const served = await serve(cluster, victim, cell);
    if (typeof served !== 'string') {
      const outcomes = await readAll(cell, served.client);
      await served.end();
      return outcomes;
    }
    if (served.includes('no in-sync replica responds')) return places.map(() => 'failed');
    await sleep(300);
  }
}

function hasBlocks(path: string, { blocks, isOverlay }: Cell): boolean {
  if (!existsSync(path)) return false;
  const file = openSync(path, 'r');
  const has = (offset: number, wanted: Buffer) => {
    const bytes = Buffer.alloc(4096);
    readSync(file, bytes, 0, 4096, offset);
    return bytes.equals(wanted);
  };
  const isRight =
    places.every((offset, at) => has(isOverlay ? placeOf(offset) : offset, blocks[at] as Buffer)) &&
    !(isOverlay && has(bitmapPlace(0), Buffer.alloc(4096)));
  closeSync(file);
  return isRight;
}

async function isRepaired(cell: Cell): Promise<boolean> {
  const { components, inSync } = await objectOf(cell);
  const isWhole = ({ component, host }: (typeof components)[number]) =>
    inSync.includes(component) &&
    existsSync(pathOf(host, component, 'head')) &&
    hasBlocks(pathOf(host, component, 'data'), cell);
  return components.length === cell.copies && components.every(isWhole);
}

const isReported = (cell: Cell): boolean =>
  hosts.some((host) =>
    readFileSync(cluster.log(host), 'utf8')
      .split('\n')
      .some(
        (line) => /storage\.(replicaDamaged|unreadable)/.test(line) && line.includes(nameOf(cell)),
      ),
  );

it.each([
  ['disks', 'stopDaemon', 'off'],
  ['disks', 'stopDaemon', 'on'],
  ['disks', 'killDaemon', 'off'],
  ['disks', 'killDaemon', 'on'],
  ['overlays', 'killDaemon', 'off'],
] as const)(
  'has no wrong cell of %s after %s with the VM %s',
  { timeout: 3_600_000 },
  async (objects, ending, state) => {
    const isOverlay = objects === 'overlays';
    cluster = new RealCluster();
    // Only the driver for QEMU has snapshots.
    await cluster.start(3, (config) => (isOverlay ? config : withProcessGuests(config)) + timings);
    const cells = await createCells(isOverlay);
    const open = await attach(cells);
    const paths = new Map<Cell, string>();
    for (const cell of cells) {
      const { component } =
        (await objectOf(cell)).components.find(({ host }) => host === victim) ??
        expect.unreachable();
      paths.set(cell, pathOf(victim, component, cell.file));
    }
    const saved = (cell: Cell) => join(cluster.folder, `${cell.vm}-${cell.disk}.older`);
    // The older version of an overlay has holes where the newer one hides its disk.
    await write(open, isOverlay ? [0] : [0, 1, 2]);
    await sleep(4000);
    const sources = cells.filter(({ damage }) => damage === 'an older version');
    for (const cell of sources) copy(paths.get(cell) as string, saved(cell));
    await write(open, [1, 2]);
    // The marks are cleared by then. Before that, rot in the only replica could not be told from a torn write.
    await sleep(16_000);
    if (state === 'off') {
      for (const served of open.values()) await served.end();
      for (const vm of new Set(cells.filter((cell) => !isAlone(cell)).map((cell) => cell.vm)))
        await api().call('POST /v1/vms/:vm/stop', { vm, body: { force: true } });
    }

    await cluster[ending](victim);
    for (const cell of cells) {
      const like = saved(sources.find(({ file }) => file === cell.file) as Cell);
      damages[cell.damage]({
        path: paths.get(cell) as string,
        older: saved(cell),
        like,
        offset: cell.offset,
      });
    }
    await cluster.boot(victim);

    const outcomes = new Map<Cell, Outcome[]>();
    const record = async (cell: Cell, found: Promise<Outcome[]>) => outcomes.set(cell, await found);
    if (state === 'on')
      await Promise.all([...open].map(([cell, { client }]) => record(cell, readAll(cell, client))));
    else for (const cell of cells) await record(cell, readOnVictim(cell));
    const labelled = (some: Cell[]) =>
      some.map(({ name, copies }) => `${name}, ${copies} replicas`);
    const having = (outcome: Outcome) =>
      cells.filter((cell) => outcomes.get(cell)?.includes(outcome));
    expect(labelled(having('wrong'))).toEqual([]);
    expect(labelled(having('failed').filter(({ copies }) => copies > 1))).toEqual([]);
    console.log(`Reads fail with: ${labelled(having('failed')).join('; ')}`);

    let left = cells;
    await until('all damage is repaired or reported', async () => {
      const isDone = async (cell: Cell) =>
        cell.copies > 1 ? isRepaired(cell) : !having('failed').includes(cell) || isReported(cell);
      const done = await Promise.all(left.map(isDone));
      left = left.filter((_, at) => !done[at]);
      await sleep(2000);
      return left.length === 0;
    }).catch(() => undefined);
    expect(labelled(left)).toEqual([]);
    // An orderly end would wait for the flush of a disk whose only replica is lost.
    for (const { client } of open.values()) client.close();
  },
);
