// Adaptive timeouts for voters. Each voter reports in its heartbeats how long its journal takes for a batch. If that is
// long, all timeouts here grow. A proposer that times out before a slow voter can answer starts again, which costs one
// more durable write; and a finisher that interferes with a change that is merely slow aborts it. With fast disks the
// configured timings apply unchanged. A witness always gets more time, because its line may be long and narrow.
//
// Safety does not depend on any of this: an answer may come late, twice or never.

import type { HostId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import { backoffMs } from '../../model/primitives/backoff.ts';
import { majority, type Voter } from '../../model/record.ts';

const retry = { minMs: 10, maxMs: 500 };
/** By this factor the times grow in which a witness must answer. */
export const farFactor = 3;

/** Recent duration of a batch in the host's journal, in milliseconds; null if the host is unreachable. */
export type CommitMs = (host: HostId) => number | null;

export class VoterTimeouts {
  readonly #timings: Timings;
  readonly #commitMs: CommitMs;
  readonly #isFar: (host: HostId) => boolean;

  /** `isFar`: see `Topology`. */
  constructor(
    timings: Timings,
    commitMs: CommitMs,
    isFar: (host: HostId) => boolean = () => false,
  ) {
    this.#isFar = isFar;
    this.#timings = timings;
    this.#commitMs = commitMs;
  }

  /** How long to wait for the answer to one message. The voter may have to finish the present batch before the one with
   * its answer. The result is rounded up to whole time-outs, because requests with the same timeout share a timer. */
  answerMs(host: HostId): number {
    const { registerTimeoutMs, changeTimeoutMs } = this.#timings;
    const commitMs = this.#commitMs(host);
    const least = commitMs !== null && this.#isFar(host) ? farFactor : 1;
    const timeouts = Math.max(least, Math.ceil((3 * (commitMs ?? 0)) / registerTimeoutMs));
    return Math.max(registerTimeoutMs, Math.min(timeouts * registerTimeoutMs, changeTimeoutMs / 2));
  }

  /** Whether this host may still answer after `waitedMs`, although most hosts would not. */
  isSlow(host: HostId, waitedMs: number): boolean {
    const answerMs = this.answerMs(host);
    return answerMs > this.#timings.registerTimeoutMs && answerMs > waitedMs;
  }

  /** Time after which a change that these voters take part in counts as abandoned by its proposer. */
  finishAfterMs(voters: readonly Voter[]): number {
    const far = voters.filter(({ host }) => this.#isFar(host));
    const near = (voter: Voter) => !far.includes(voter) && this.#commitMs(voter.host) !== null;
    const needsFar = far.length > 0 && voters.filter(near).length < majority(voters.length);
    return Math.max(
      this.#timings.finishAfterMs * (needsFar ? farFactor : 1),
      this.changeMs(voters),
    );
  }

  /** The longest wait before the next try of a change that has had `tries` tries. The first try may only have met the
   * promise of a change that is long over. A proposer that is faster twice is at work, and needs time to finish. */
  backOffMs(voters: readonly Voter[], tries: number): number {
    const bound = backoffMs(retry, tries);
    return tries > 1 ? Math.max(bound, this.changeMs(voters)) : bound;
  }

  /** Time for a prepare and an accept at the fastest majority, each after the batch in progress. So a single disk that
   * hangs delays nobody. */
  changeMs(voters: readonly Voter[]): number {
    const heard = voters.flatMap(({ host }) => this.#commitMs(host) ?? []).sort((a, b) => a - b);
    const slowestMs = heard[Math.min(heard.length, majority(voters.length)) - 1] ?? 0;
    return Math.min(4 * slowestMs, this.#timings.changeTimeoutMs / 2);
  }
}
