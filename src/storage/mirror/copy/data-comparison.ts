// Narrows a copy down to the blocks in which replicas differ, by strong hashes that each computes of its own data. A crash
// leaves far more marked than it has lost. Whatever is not proven equal is left to the copy, also after any error.
// docs/internals/protocols/checksums.md, "Comparing data".

import { limits } from '../../../model/limits.ts';
import { GrainHashes, grainsOf } from '../../block/grain-hashes.ts';
import type { HashQuery, MayBeRepair } from '../../block/messages.ts';
import { joined, lengthOf, type Range } from '../../block/piece-map.ts';
import type { Replica } from '../replica.ts';
import { flushAll, toAll } from '../to-all.ts';
import type { CopyKind } from './range-copy.ts';
import type { Stripe } from './stripe.ts';

const coarseBytes = 64 * 1024;
/** If no more than this differs in a region, it is compared again block by block. */
const maxRefinedBytes = 4 * coarseBytes;
/** A comparison that leaves more than this part to be copied was not worth its reads. */
const fruitlessPart = 3 / 4;
/** The most regions that are copied without a comparison after a fruitless one. */
const maxBackoff = 31;

type Narrowed = (differing: readonly Range[]) => void;

/** One for each reconciliation or resync. It backs off while little is equal. */
export class DataComparison {
  readonly #stripe: Pick<Stripe, 'gate'>;
  #backoff = 0;
  #regionsToSkip = 0;

  constructor(stripe: Pick<Stripe, 'gate'>) {
    this.#stripe = stripe;
  }

  /** Whether the last comparison has spared most of its copy. */
  get isFruitful(): boolean {
    return this.#backoff === 0;
  }

  /** `ranges`: of one region, which the caller keeps requests out of. `replicas`: for a reconciliation all that may be
   * in the in-sync set, which have been flushed. For a resync its source, and then its target. */
  narrow(
    ranges: readonly Range[],
    replicas: readonly Replica[],
    kind: CopyKind,
    done: Narrowed,
  ): void {
    if (replicas.length < 2 || ranges.length === 0) return done(ranges);
    if (this.#regionsToSkip > 0) {
      this.#regionsToSkip -= 1;
      return done(ranges);
    }
    new RegionComparison(this.#stripe, replicas, kind).run(ranges, (differing) => {
      const isFruitless = lengthOf(differing) > fruitlessPart * lengthOf(ranges);
      this.#regionsToSkip = isFruitless ? this.#backoff : 0;
      this.#backoff = isFruitless ? Math.min(maxBackoff, 2 * this.#backoff + 1) : 0;
      done(differing);
    });
  }
}

class RegionComparison {
  readonly #gate: Stripe['gate'];
  readonly #replicas: readonly Replica[];
  readonly #isReconciliation: boolean;
  readonly #flags: MayBeRepair;
  readonly #before: readonly { readonly state: string; readonly token: string }[];
  /** The replicas that were told to adopt blocks. */
  readonly #adopting = new Set<Replica>();
  #hasFailed = false;

  constructor({ gate }: Pick<Stripe, 'gate'>, replicas: readonly Replica[], kind: CopyKind) {
    this.#gate = gate;
    this.#replicas = replicas;
    this.#isReconciliation = kind === 'reconciliation';
    this.#flags = kind === 'reconciliation' ? {} : kind;
    this.#before = replicas.map(({ state, upkeep }) => ({ state, token: upkeep.token }));
  }

  run(ranges: readonly Range[], done: Narrowed): void {
    if (!this.#isValid()) return done(ranges);
    const finish: Narrowed = (differing) => {
      // A resync flushes its target later.
      const unflushed = this.#isReconciliation ? [...this.#adopting] : [];
      flushAll(unflushed, () => done(this.#isValid() ? differing : ranges));
    };
    this.#compareAll(ranges, coarseBytes, (coarse) => {
      const bytes = lengthOf(coarse);
      const isWorthRefining = bytes > limits.blockBytes && bytes <= maxRefinedBytes;
      if (!isWorthRefining || this.#hasFailed) finish(coarse);
      else this.#compareAll(coarse, limits.blockBytes, finish);
    });
  }

  /** A replica that was opened again may have lost the checksums that it had adopted. */
  #isValid(): boolean {
    const isSame = ({ state, isReady, upkeep }: Replica, at: number): boolean =>
      isReady && state === this.#before[at]?.state && upkeep.token === this.#before[at].token;
    return this.#gate.isOpen() && this.#replicas.every(isSame);
  }

  #compareAll(ranges: readonly Range[], grainBytes: number, done: Narrowed): void {
    const differing: Range[] = [];
    const compare = ({ offset, length }: Range, landed: () => void): void =>
      this.#compare({ offset, length, grainBytes }, (grains) => {
        differing.push(...grains);
        landed();
      });
    toAll(ranges, compare, () => done(joined(differing.sort((a, b) => a.offset - b.offset))));
  }

  /** A grain needs no copy once all replicas have the same bytes there, and their checksums say so. */
  #compare(query: HashQuery, done: Narrowed): void {
    const grains = grainsOf(query, query.grainBytes);
    const answers = new Map<Replica, GrainHashes>();
    const ask = (replicas: readonly Replica[], accepted: GrainHashes | null, then: () => void) => {
      const askOne = (replica: Replica, landed: () => void): void =>
        replica.upkeep.hashes({ ...query, ...this.#flags }, accepted, (hashes) => {
          this.#hasFailed ||= hashes === null;
          answers.set(replica, hashes ?? GrainHashes.blank(grains.length));
          landed();
        });
      toAll(replicas, askOne, then);
    };
    const answerOf = (replica: Replica) => answers.get(replica) as GrainHashes;
    ask(this.#replicas, null, () => {
      const agreed = this.#agreed(this.#replicas.map(answerOf));
      const unsettled = this.#replicas.filter((one) =>
        grains.some((_, at) => answerOf(one).is(at, 'unsettled') && !agreed.is(at, 'bad')),
      );
      for (const replica of unsettled) this.#adopting.add(replica);
      ask(unsettled, agreed, () => {
        const isProven = (at: number): boolean =>
          [...answers.values()].every((one) => one.is(at, 'good') && one.agrees(agreed, at));
        done(grains.filter((_, at) => !isProven(at)));
      });
    });
  }

  /** The hashes of the grains that all replicas may keep; the others are `bad`. A resync has not asked all in-sync
   * replicas, and one of those may have a good block where its source has an unsettled one. */
  #agreed(answers: readonly GrainHashes[]): GrainHashes {
    const first = answers[0] as GrainHashes;
    const agreed = new GrainHashes(new Uint8Array(first.bytes));
    for (let at = 0; at < agreed.count; at += 1) {
      const isDecided = this.#isReconciliation || first.is(at, 'good');
      if (!isDecided || !answers.every((one) => one.agrees(first, at))) agreed.setState(at, 'bad');
    }
    return agreed;
  }
}
