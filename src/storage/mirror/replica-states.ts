// The states of a replica as the disk's writer sees it, and the only transitions between them. The picture is in
// docs/internals/protocols/disk.md, "States of a replica".

/**
 * `inSync`: in the record's in-sync set, and serves reads. `joining`: may be in the set already, but does not serve
 * guest reads yet. `syncing`: gets all writes while a resync copies what it missed. `failing`: still in the set, and
 * about to be evicted. `absent`: not in the set, and gets no requests.
 */
export type ReplicaState = 'inSync' | 'joining' | 'syncing' | 'failing' | 'absent';

interface Transition {
  readonly from: readonly ReplicaState[];
  readonly to: ReplicaState;
}

export const replicaTransitions = {
  /** It has been opened for a resync. */
  resync: { from: ['absent'], to: 'syncing' },
  /** It has all data, and the change that adds it to the in-sync set is sent, or sent again. */
  join: { from: ['syncing', 'joining'], to: 'joining' },
  /** The switch to its layout has definitely failed. */
  joinRefused: { from: ['joining'], to: 'syncing' },
  /** It is known to be in the set, and is equal to the source or takes its place. */
  serve: { from: ['joining'], to: 'inSync' },
  /** The last writer may have left it different from the source. */
  reconcile: { from: ['inSync'], to: 'joining' },
  /** It is to leave the set. */
  fail: { from: ['inSync', 'joining', 'failing'], to: 'failing' },
  /** Its eviction is cancelled. It has missed nothing, because every write has waited for it. */
  keep: { from: ['failing'], to: 'joining' },
  /** It is known not to be in the set. */
  drop: { from: ['syncing', 'failing', 'absent'], to: 'absent' },
} as const satisfies Record<string, Transition>;

export type ReplicaEvent = keyof typeof replicaTransitions;

/** Null: the table has no such transition. */
export function stateAfter(state: ReplicaState, event: ReplicaEvent): ReplicaState | null {
  const { from, to }: Transition = replicaTransitions[event];
  return from.includes(state) ? to : null;
}

/** Whether a replica in this state may be in the record's in-sync set. */
export function mayBeInSet(state: ReplicaState): boolean {
  return state !== 'absent' && state !== 'syncing';
}

/** Whether a replica in this state is to have everything, but may not have it yet. */
export function isBehind(state: ReplicaState): boolean {
  return state !== 'absent' && state !== 'inSync';
}
