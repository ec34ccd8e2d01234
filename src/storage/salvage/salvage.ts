// Copies what survives of a VM's disks to the disks of a new VM. The sources are not locked, so each is inspected before
// and after the copy: if the VM has come back and used them, the copy would be of no single moment, and is refused.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { compareFences, type DiskRecord } from '../../model/record.ts';
import { type ObjectDisk, objectDisks, specOf } from '../../model/vm/vm.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { SalvagedDisk, StorageSalvage, SurvivingDisk } from '../api/salvage.ts';
import type { BlockDevice } from '../block/block-device.ts';
import { type Directory, requireVm } from '../directory/directory.ts';
import { assertSupportedWithDisks } from '../directory/needs.ts';
import type { SalvagedPiece, SalvageMessages } from './messages.ts';
import {
  describe,
  inspect,
  outdatedHosts,
  type Survey,
  type Survivor,
  setback,
  survey,
} from './survey.ts';

const { blockBytes } = limits;
/** A drive may take seconds for each block that it cannot read. */
const readTimeoutMs = 300_000;
/** Zeros are skipped in pieces of this size, so that the copy stays thin. */
const sparseBytes = 64 * 1024;

interface Options {
  readonly self: HostId;
  readonly peer: Peer;
  readonly directory: Directory;
  readonly openDisk: (record: DiskRecord) => BlockDevice | null;
}

interface Source {
  /** Null: no reachable host has it. */
  readonly record: DiskRecord | null;
  readonly stripes: Survey;
  readonly view: SurvivingDisk;
}

type Piece = SalvagedPiece & { readonly bytes: Uint8Array };

export function createSalvage({ self, directory, openDisk, ...options }: Options): StorageSalvage {
  const peer = typedPeer<SalvageMessages>(options.peer);

  function sourcesOf(vm: VmId): Promise<Source[]> {
    const namespace = requireVm(directory, vm, self);
    assertSupportedWithDisks(directory, namespace);
    const sources = objectDisks(specOf(namespace).disks ?? []).map(async (spec, index) => {
      const object = namespace.disks[index];
      const record = object === undefined ? null : directory.disk(object);
      const stripes = record === null ? [] : await survey(peer, record);
      // The definition is behind a disk whose resize is not settled, and the guest may have used the new space.
      const sizeBytes = Math.max(spec.sizeBytes, record?.sizeBytes ?? 0);
      return { record, stripes, view: describe({ ...spec, sizeBytes }, stripes) };
    });
    return Promise.all(sources);
  }

  const disksOf = (vm: VmId) => objectDisks(specOf(requireVm(directory, vm, self)).disks ?? []);

  function targetOf(vm: VmId, index: number): BlockDevice {
    const object = requireVm(directory, vm, self).disks[index];
    const record = object === undefined ? null : directory.disk(object);
    const disk = record === null ? null : openDisk(record);
    if (disk === null) throw new HoldfastError('stopped', 'The disks of the new VM were closed');
    return disk;
  }

  return {
    async surveyDisks(vm) {
      const sources = await sourcesOf(vm);
      return {
        disks: sources.map(({ view }) => view),
        overcommitted: sources.map(({ record }) => record?.overcommitted === true),
        outdatedHosts: [...new Set(sources.flatMap(({ stripes }) => outdatedHosts(stripes)))],
      };
    },
    async salvageDisks(from, to, accepted, isCancelled) {
      const sources = await sourcesOf(from);
      assertNoWorse(accepted, sources);
      const places = placesIn(disksOf(to), disksOf(from));
      const salvaged: SalvagedDisk[] = [];
      for (const [index, source] of sources.entries()) {
        const place = places[index] ?? -1;
        if (place < 0) continue;
        const copy = new DiskCopy(peer, source, targetOf(to, place), isCancelled);
        salvaged.push({ ...source.view, ...(await copy.run()) });
      }
      await Promise.all(sources.map((source) => assertUnchanged(peer, source)));
      return salvaged;
    },
  };
}

/** The index in `targets` of each source; -1 if the new VM does without it. Hard disks are renumbered, in their order.
 * The other objects keep their names. */
function placesIn(targets: readonly ObjectDisk[], sources: readonly ObjectDisk[]): number[] {
  const hard = targets.flatMap(({ media }, index) => (media === undefined ? [index] : []));
  return sources.map(({ name, media }) =>
    media === undefined ? (hard.shift() ?? -1) : targets.findIndex((one) => one.name === name),
  );
}

function assertNoWorse(accepted: readonly SurvivingDisk[], sources: readonly Source[]): void {
  for (const [index, disk] of accepted.entries()) {
    const problem = setback(disk, sources[index]?.stripes ?? []);
    if (problem === null) continue;
    throw new HoldfastError('conflict', problem, {
      todo: 'Nothing was copied. Check the survivors with `holdfast vm recover`, and try again.',
    });
  }
}

async function assertUnchanged(
  peer: TypedPeer<SalvageMessages>,
  { record, stripes }: Source,
): Promise<void> {
  for (const [best] of stripes) {
    if (record === null || best?.facts == null) continue;
    const { facts, problem } = await inspect(peer, record, best.component);
    const where = `${record.name} on ${best.component.host}`;
    if (facts === null) throw new HoldfastError('unreachable', `Cannot check ${where}: ${problem}`);
    const isSame =
      compareFences(facts.fence, best.facts.fence) === 0 &&
      facts.lastWriteAt === best.facts.lastWriteAt;
    if (isSame) continue;
    throw new HoldfastError('conflict', `${where} was used while it was being copied`, {
      todo: 'The original VM may be accessible again: see `holdfast vm list`.',
    });
  }
}

class DiskCopy {
  readonly #peer: TypedPeer<SalvageMessages>;
  readonly #source: Source;
  readonly #target: BlockDevice;
  readonly #isCancelled: () => boolean;

  constructor(
    peer: TypedPeer<SalvageMessages>,
    source: Source,
    target: BlockDevice,
    isCancelled: () => boolean,
  ) {
    this.#peer = peer;
    this.#source = source;
    this.#target = target;
    this.#isCancelled = isCancelled;
  }

  async run(): Promise<Pick<SalvagedDisk, 'unreadableBytes' | 'unverifiedBytes'>> {
    let unverifiedBytes = 0;
    let unreadableBytes = 0;
    for (const [stripe, [best, ...others]] of this.#source.stripes.entries()) {
      if (best?.facts == null) continue;
      // Only a replica with the same content may stand in for a bad block.
      const spares = others.filter(({ state }) => state === 'current');
      const end = best.component.sizeBytes;
      for (let offset = 0; offset < end; ) {
        const piece = await this.#read(best, offset, end);
        await this.#write(stripe, piece);
        unverifiedBytes += piece.unverifiedBytes;
        for (const at of piece.bad) {
          if (!(await this.#copyBlock(stripe, spares, at))) unreadableBytes += blockBytes;
        }
        offset = piece.offset + piece.bytes.length;
      }
    }
    return { unreadableBytes, unverifiedBytes };
  }

  async #copyBlock(stripe: number, from: readonly Survivor[], offset: number): Promise<boolean> {
    for (const spare of from) {
      const piece = await this.#read(spare, offset, offset + blockBytes).catch(() => null);
      if (piece === null || piece.bad.length + piece.unverifiedBytes > 0) continue;
      await this.#write(stripe, piece);
      return true;
    }
    return false;
  }

  #read({ component: { id, host } }: Survivor, offset: number, end: number): Promise<Piece> {
    return new Promise((resolve, reject) => {
      if (this.#isCancelled()) throw new HoldfastError('stopped', 'The copy was cancelled');
      const request = { component: id, offset, end };
      this.#peer.request(
        host,
        'salvage.read',
        request,
        new Uint8Array(0),
        readTimeoutMs,
        (error, piece, bytes) => (error === null ? resolve({ ...piece, bytes }) : reject(error)),
      );
    });
  }

  /** Writes a piece of a stripe to its places on the disk. The last chunk of a stripe may reach beyond the disk. */
  async #write(stripe: number, { offset, bytes }: Piece): Promise<void> {
    const { record, stripes } = this.#source;
    const { stripeBytes } = record?.blueprint ?? limits;
    const writes: Promise<void>[] = [];
    for (let at = 0, length = 0; at < bytes.length; at += length) {
      const [chunk, within] = [
        Math.floor((offset + at) / stripeBytes),
        (offset + at) % stripeBytes,
      ];
      length = Math.min(
        sparseBytes - (within % sparseBytes),
        stripeBytes - within,
        bytes.length - at,
      );
      const to = (chunk * stripes.length + stripe) * stripeBytes + within;
      const part = bytes.subarray(
        at,
        at + Math.max(0, Math.min(length, this.#target.sizeBytes - to)),
      );
      if (part.every((byte) => byte === 0)) continue;
      writes.push(
        new Promise((resolve, reject) => {
          this.#target.write(to, part, false, (error) =>
            error === null ? resolve() : reject(error),
          );
        }),
      );
    }
    await Promise.all(writes);
  }
}
