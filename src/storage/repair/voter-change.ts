// Replaces voters of one object, in the two steps of docs/internals/protocols/register.md, "Changing the voters", and under the
// rules that keep the lease of the VM's lock holder valid. Each step is one change of the record. After an interruption
// the same host or another one resumes from what the record says.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import {
  isQuorum,
  nextJoined,
  type ObjectRecord,
  type Retreat,
  sameVoting,
  type Voter,
  votingOf,
} from '../../model/record.ts';
import type { LockParts } from '../lock/parts.ts';

export interface VoterChange {
  /** Puts `next` beside the current voters in the record. Rejects with `conflict` if the record has changed, and with
   * `inaccessible` while the next voters could not decide anything. With `retreat`, the record notes that too. */
  begin(record: ObjectRecord, next: readonly Voter[], retreat?: Retreat): Promise<void>;
  /** Like `begin`, but during a retreat it changes only the home voters. */
  changeHome(record: ObjectRecord, next: readonly Voter[]): Promise<void>;
  /** Makes `nextVoters` the voters. Returns false if the lease does not allow it yet. */
  end(record: ObjectRecord): Promise<boolean>;
}

interface VoterChangeOptions
  extends Pick<LockParts, 'self' | 'records' | 'holder' | 'probe' | 'isReachable'> {
  /** The host's main device is full. */
  readonly isFull: (host: HostId) => boolean;
}

export function createVoterChange(options: VoterChangeOptions): VoterChange {
  const { self, records, holder, probe, isReachable } = options;

  /** Current voters keep voting even if their devices are full. */
  function canVote(record: ObjectRecord, { host, store }: Voter): boolean {
    const isVoter = record.voters.some((one) => one.host === host && one.store === store);
    return isReachable(host, store) && (isVoter || !options.isFull(host));
  }

  /** While a lock is held, only its holder changes the voters of the namespace object, because it has to know them. */
  function assertMine(current: ObjectRecord): void {
    if (current.kind !== 'namespace') return;
    const { holder: other } = current.lock;
    if (other === null || other === self) return;
    throw new HoldfastError('lock-held', `${other} holds the lock of VM ${current.name}`);
  }

  function changeUnchanged(
    record: ObjectRecord,
    step: Pick<ObjectRecord, 'nextVoters' | 'retreat'>,
  ): Promise<void> {
    return records.changeVoting(record.id, (current) => {
      assertMine(current);
      if (current.nextVoters !== undefined || current.revision !== record.revision) {
        throw new HoldfastError('conflict', `${record.id} was changed meanwhile`);
      }
      return { voters: current.voters, ...step };
    });
  }

  return {
    changeHome(record, home) {
      if (record.retreat === undefined) return this.begin(record, home);
      return changeUnchanged(record, { retreat: { ...record.retreat, home } });
    },
    async begin(record, next, retreat) {
      // Once most of the current voters have accepted this change, there is no way back. Without a majority of the next
      // voters it could never be chosen, and the record could not be changed any more.
      if (!isQuorum({ voters: next }, (voter) => canVote(record, voter))) {
        const hosts = next.map(({ host }) => host).join(', ');
        throw new HoldfastError(
          'inaccessible',
          `a majority of the new voters (${hosts}) is unreachable or full`,
        );
      }
      await changeUnchanged(record, { nextVoters: next, ...(retreat && { retreat }) });
      probe.reached({ at: 'voters.joint', object: record.id });
    },
    async end(record) {
      const isHeld = record.kind === 'namespace' && holder.isHeld(record.vm);
      // Before the new voters decide alone, they have to protect what the guest was promised.
      if (isHeld && !holder.isSettled(record.vm, votingOf(record))) return false;
      await records.changeVoting(record.id, (current) => {
        assertMine(current);
        const { nextVoters } = current;
        // The lease was checked for the groups of `record`, and another change may have begun since.
        if (nextVoters === undefined || !sameVoting(current, record)) return null;
        return { voters: nextVoters };
      });
      probe.reached({ at: 'voters.changed', object: record.id });
      return true;
    },
  };
}

/** The voters of the record with `leaving` replaced by a new one. */
export function withReplaced(
  record: ObjectRecord,
  leaving: Voter,
  added: Pick<Voter, 'host' | 'store'>,
): Voter[] {
  const joined = nextJoined(record);
  return record.voters.map((voter) => (voter === leaving ? { ...added, joined } : voter));
}
