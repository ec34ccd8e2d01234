// Read repair. After a read has hit a bad block, it is repeated block by block. Each block comes from whichever replica
// has it intact, and is rewritten where it is bad. A block that matches its checksum is preferred. Next comes one that
// a crash may have torn, which a disk without checksums would serve too. Last come bytes that match
// another replica's checksum, also those of a partial replica. Otherwise the read fails.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { type ReadDone } from '../block/block-device.ts';
import type { MayBeRepair } from '../block/messages.ts';
import { BadBlockQuery, healBlock, type PartialSources } from './bad-blocks.ts';
import type { Replica } from './replica.ts';
import { isBlockError } from './replica-errors.ts';
import { toAll } from './to-all.ts';

/** A bad sector may take seconds to fail, so blocks take turns. But where many are bad, their repairs share a sync. */
const repairedSingly = 8;
const repairedTogether = 64;

/** A block that no replica has right. */
export interface BadBlock {
  readonly offset: number;
  readonly length: number;
  readonly error: HoldfastError;
}

/** The parts of the mirror that are needed here. */
export interface ReadRepairContext {
  readonly replicas: readonly Replica[];
  readonly partials: PartialSources;
  readonly gate: { isOpen(): boolean; pass(proceed: () => void): void };
  /** Calls `retry` when a replica is ready again or has left the in-sync set. */
  readonly wait: (retry: () => void) => void;
  /** Marks the range as being written until the returned function is called. */
  readonly mark: (offset: number, length: number) => () => void;
  /** Reports a block that was bad on these hosts. `error`: no replica has it right; null: it was repaired. */
  readonly report: (offset: number, hosts: readonly HostId[], error: HoldfastError | null) => void;
}

interface Range {
  readonly offset: number;
  readonly length: number;
  /** The size of the component. */
  readonly sizeBytes: number;
}

export interface ReadSources {
  /** The replica that is asked before all others. Null: any. */
  readonly first: Replica | null;
  /** Replicas that are not in sync, but whose blocks are as good for this read. */
  readonly also: readonly Replica[];
  /** Set if the read is part of a copy. */
  readonly flags?: MayBeRepair;
}

/** The caller has locked the blocks. */
export function readAndRepair(
  mirror: ReadRepairContext,
  range: Range,
  sources: ReadSources,
  done: (bytes: Uint8Array, bad: readonly BadBlock[]) => void,
): void {
  const whole = new Uint8Array(range.length);
  const bad: BadBlock[] = [];
  const { blockBytes } = limits;
  const end = range.offset + range.length;
  let repaired = 0;
  const counting: ReadRepairContext = {
    ...mirror,
    report(offset, hosts, error) {
      if (error === null) repaired += 1;
      mirror.report(offset, hosts, error);
    },
  };
  const readOne = (offset: number, landed: () => void): void => {
    const length = Math.min(blockBytes, range.sizeBytes - offset);
    readBlock(counting, { ...range, offset, length }, sources, (error, bytes) => {
      if (error !== null) bad.push({ offset, length, error });
      else {
        const from = Math.max(range.offset, offset);
        const to = Math.min(end, offset + length);
        whole.set(bytes.subarray(from - offset, to - offset), from - range.offset);
      }
      landed();
    });
  };
  const step = (offset: number): void => {
    if (offset >= end)
      return done(
        whole,
        bad.sort((a, b) => a.offset - b.offset),
      );
    const left = Math.ceil((end - offset) / blockBytes);
    const count = Math.min(left, repaired < repairedSingly ? 1 : repairedTogether);
    const offsets = Array.from({ length: count }, (_, index) => offset + index * blockBytes);
    toAll(offsets, readOne, () => step(offset + count * blockBytes));
  };
  step(range.offset - (range.offset % blockBytes));
}

interface Failure {
  readonly replica: Replica;
  readonly error: HoldfastError;
}

function readBlock(
  mirror: ReadRepairContext,
  block: Range,
  sources: ReadSources,
  done: ReadDone,
): void {
  const { offset, length } = block;
  const again = () => readBlock(mirror, block, sources, done);
  const failures: Failure[] = [];

  function found(bytes: Uint8Array): void {
    // The lease may have ended meanwhile, and another writer may have written.
    if (!mirror.gate.isOpen()) return mirror.gate.pass(again);
    repair(
      mirror,
      failures.map(({ replica }) => replica),
      offset,
      bytes,
      () => {
        const hosts = badHosts(failures);
        if (hosts.length > 0) mirror.report(offset, hosts, null);
        done(null, bytes);
      },
    );
  }

  function ask(replicas: readonly Replica[], index: number): void {
    const source = replicas[index];
    if (source === undefined) return noneMatches();
    const { state } = source;
    source.read(
      offset,
      length,
      index === replicas.length - 1 ? 'last' : 'plain',
      (error, bytes) => {
        if (source.state !== state) again();
        else if (error === null) found(bytes);
        else if (!isBlockError(error)) again();
        else {
          failures.push({ replica: source, error });
          ask(replicas, index + 1);
        }
      },
    );
  }

  function noneMatches(): void {
    const index = failures.findIndex(({ error }) => error.code === 'unsettled-block');
    // A reconciliation may take long, and its targets get what is adopted here. Any other replica that joins has
    // everything.
    const isReconciled = (replica: Replica) =>
      replica.state === 'joining' && !replica.facts.isMembershipUnknown;
    const others = mirror.replicas.filter(
      (replica) => mayHaveIt(replica) && (index < 0 || !isReconciled(replica)),
    );
    // One may have become ready while others were asked, and that is not announced again. If a replica stays away it is
    // removed, and `again` is called then.
    if (others.some((replica) => canBeAsked(replica, sources))) return again();
    if (others.length > 0) return mirror.wait(again);
    const [unsettled] = index < 0 ? [] : failures.splice(index, 1);
    if (unsettled !== undefined) {
      const { replica } = unsettled;
      const { state } = replica;
      replica.read(offset, length, 'adopt', (error, bytes) => {
        if (error === null && replica.state === state) found(bytes);
        else again();
      });
    } else lastResort(mirror, block, failures, again, done);
  }

  mirror.gate.pass(() => {
    const ready = mirror.replicas.filter((replica) => canBeAsked(replica, sources));
    if (!ready.some((replica) => replica.state === 'inSync')) return mirror.wait(again);
    ask(
      ready.sort((a, b) => rank(a, sources) - rank(b, sources)),
      0,
    );
  });

  /** Until the record is changed, a replica that is about to be evicted may stay. */
  function mayHaveIt(replica: Replica): boolean {
    const { state } = replica;
    const isInSyncSet =
      state === 'inSync' ||
      state === 'joining' ||
      (state === 'failing' && !replica.facts.isLeaving);
    return isInSyncSet && !failures.some((one) => one.replica === replica);
  }
}

/** Every replica has the block bad. But one may have lost only its checksum, and another only its bytes. Or a partial replica has it. */
function lastResort(
  mirror: ReadRepairContext,
  block: Range,
  failures: readonly Failure[],
  again: () => void,
  done: ReadDone,
): void {
  const end = (error: HoldfastError | null, bytes: Uint8Array): void => {
    mirror.report(block.offset, badHosts(failures), error);
    done(error, bytes);
  };
  const fail = (): void =>
    end(
      failures[0]?.error ?? new HoldfastError('internal', 'no replica was read'),
      new Uint8Array(0),
    );
  if (failures.length < 2 && mirror.partials.isEmpty()) return fail();
  const holders = failures.map(({ replica }) => replica);
  const query = new BadBlockQuery(mirror.replicas);
  void query.crossCheck(block, holders).then(async (crossChecked) => {
    const proven = crossChecked ?? (await query.fromPartials(block, mirror.partials, holders));
    if (!mirror.gate.isOpen() || holders.some(({ isReady }) => !isReady)) again();
    else if (proven !== null && (await healBlock(mirror, block.offset, proven)))
      end(null, proven.bytes);
    else fail();
  });
}

function badHosts(failures: readonly Failure[]): HostId[] {
  return failures
    .filter(({ error }) => error.code === 'bad-block')
    .map(({ replica }) => replica.component.host);
}

function canBeAsked(replica: Replica, sources: ReadSources): boolean {
  return replica.isReady && (replica.state === 'inSync' || isTarget(replica, sources));
}

function isTarget(replica: Replica, sources: ReadSources): boolean {
  return replica.state === 'joining' && sources.also.includes(replica);
}

/** The order in which replicas are asked: `first`, those in sync by their distance, all others. */
function rank(replica: Replica, sources: ReadSources): number {
  if (replica === sources.first) return 0;
  return replica.state !== 'inSync' ? 4 : 1 + replica.distance;
}

function repair(
  mirror: ReadRepairContext,
  replicas: readonly Replica[],
  offset: number,
  bytes: Uint8Array,
  done: () => void,
): void {
  const targets = replicas.filter((replica) => replica.state !== 'absent');
  if (targets.length === 0) return done();
  const finished = mirror.mark(offset, bytes.length);
  let missing = targets.length;
  for (const replica of targets) {
    // The repair is durable, or a loss of power could bring the bad block back, as something that a crash has left.
    replica.write(offset, bytes, true, () => {
      missing -= 1;
      if (missing > 0) return;
      finished();
      done();
    });
  }
}
