// Hashes a component's data, so that its writer can compare replicas without moving the data. The read verifies each
// block, which settles those that match their checksums. docs/internals/protocols/checksums.md, "Comparing data".

import { HoldfastError } from '../../model/errors.ts';
import { inBlocks, limits } from '../../model/limits.ts';
import { releaseBuffer } from '../../ports/buffers.ts';
import type { DiskError, LocalDisk } from '../../ports/disk.ts';
import { GrainHashes, type GrainState, grainsOf } from '../block/grain-hashes.ts';
import type { HashQuery } from '../block/messages.ts';
import { isAllZero } from '../block/zero-runs.ts';
import type { Assembly } from './assemble.ts';

const { blockBytes } = limits;

interface Parts extends Pick<Assembly, 'blocks' | 'sums'> {
  readonly disk: LocalDisk;
}

interface Grain {
  readonly firstBlock: number;
  readonly bytes: Uint8Array;
}

/** Unsettled grains that agree with `accepted` are adopted. Fencing does not wait for the hashes, so `assertValid`
 * checks the token before each use of the checksums. */
export async function hashData(
  parts: Parts,
  { offset, length, grainBytes }: HashQuery,
  accepted: GrainHashes,
  assertValid: () => void,
): Promise<GrainHashes> {
  const { disk, blocks, sums } = parts;
  const isAligned = offset % blockBytes === 0 && grainBytes % blockBytes === 0;
  if (!(isAligned && grainBytes > 0 && length > 0 && length <= limits.regionBytes))
    throw new HoldfastError('bad-request', `${offset}+${length} has no grains of ${grainBytes}`);
  assertValid();
  const whole = { offset: 0, length: inBlocks(length) };
  const [first, last] = [offset / blockBytes, (offset + whole.length) / blockBytes - 1];
  const found = GrainHashes.blank(Math.ceil(length / grainBytes));
  let bytes: Uint8Array = new Uint8Array(0);
  const grains = (): Grain[] =>
    grainsOf(whole, grainBytes).map((one) => ({
      firstBlock: first + one.offset / blockBytes,
      bytes: bytes.subarray(one.offset, one.offset + one.length),
    }));
  const read = (loaded: Loaded): void =>
    blocks.read(first, last, (error, content) => {
      bytes = content;
      loaded(error);
    });
  await whenLoaded(read, () => {
    assertValid();
    for (const [at, grain] of grains().entries()) found.setState(at, stateOf(parts, grain, false));
  });
  const hash = async (grain: Grain, at: number): Promise<void> => {
    if (isAllZero(grain.bytes, 0, grain.bytes.length)) return;
    found.setHash(at, await disk.strongHash(grain.bytes));
  };
  await Promise.all(grains().map(hash));
  const adopt = (): void => {
    assertValid();
    for (const [at, grain] of grains().entries())
      if (found.agrees(accepted, at)) found.setState(at, stateOf(parts, grain, true));
  };
  if (accepted.count > 0) await whenLoaded((loaded) => sums.load(first, last, loaded), adopt);
  releaseBuffer(bytes);
  return found;
}

type Loaded = (error: DiskError | null) => void;

/** The checksums stay in memory only until the callback of `load` returns, so `use` cannot wait for a promise. */
function whenLoaded(load: (loaded: Loaded) => void, use: () => void): Promise<void> {
  return new Promise((resolve, reject) =>
    load((error) => {
      try {
        if (error !== null) throw error;
        resolve(use());
      } catch (thrown) {
        reject(thrown);
      }
    }),
  );
}

function stateOf(
  { blocks, sums }: Parts,
  { firstBlock, bytes }: Grain,
  adopt: boolean,
): GrainState {
  // Only a write takes a block off the list, even if it matches its checksum again.
  const lastBlock = firstBlock + bytes.length / blockBytes - 1;
  if (sums.knownBad(firstBlock, lastBlock).length > 0) return 'bad';
  const mismatch = blocks.mismatch(firstBlock, bytes, adopt);
  if (mismatch === null) return 'good';
  return mismatch.code === 'unsettled-block' ? 'unsettled' : 'bad';
}
