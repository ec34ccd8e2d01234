// What a disk's writer knows about a replica beside its state, and the only events that change it.
// docs/internals/protocols/disk.md, "States of a replica".

import { mayBeInSet, type ReplicaState } from './replica-states.ts';

/** What the component said when it was last opened. */
export interface LastOpening {
  /** It has format 2. */
  readonly isProven: boolean;
  readonly version: number;
  readonly confirmed: number;
  /** The last attempt found its files damaged. The other fields are then those of the opening before. */
  readonly isDamaged: boolean;
  /** This opening or an earlier one has mended its files. */
  readonly wasMended: boolean;
  /** Its host reports a failed sync. */
  readonly hasFailedSync: boolean;
}

export const neverOpened: LastOpening = {
  isProven: false,
  version: 0,
  confirmed: 0,
  isDamaged: false,
  wasMended: false,
  hasFailedSync: false,
};

/** What has spoken against the replica since its last resync. */
export interface Doubts {
  /** Its files have been damaged, so a resync reads all of it. */
  readonly wasDamaged?: true;
  /** Its files have gone back, so it may lack writes that no mark names. */
  readonly hasGoneBack?: true;
  /** An audit has found it different from a majority of the replicas. */
  readonly isOutvoted?: true;
  /** When its device last refused its data, for lack of space or with an error, or was too slow for too long. */
  readonly refusedAtMs?: number | undefined;
}

export interface ReplicaFacts {
  readonly doubts: Doubts;
  /** It is not in the in-sync set, and will be flushed before it joins. So no guest's flush or FUA waits for it. */
  readonly isCatchingUp: boolean;
  /** It is about to be replaced by another component, or removed without a replacement. */
  readonly isLeaving: boolean;
  /** Its eviction or its join has an unknown outcome, so it may or may not be in the in-sync set. */
  readonly isMembershipUnknown: boolean;
  /** When its eviction was last decided. */
  readonly failingSinceMs: number;
  /** This writer has sent it versions. */
  readonly isStamped: boolean;
  /** This writer has once evicted it for its content. */
  readonly isDistrusted: boolean;
  /** A resync would overwrite it with older data. */
  readonly isSpared: boolean;
  /** It has once had all data. A new replica has not until it joins. */
  readonly wasWhole: boolean;
  /** The version at which it last joined. Its marks cover only later writes, because a resync sets none where it skips equal data. */
  readonly joinedAtVersion: number;
  /** Its durable version when this writer evicted it, if it was equal to the others then. */
  readonly leftWholeAt?: number | undefined;
  /** It is built for a move or a new policy. Its copy counts as a repair while fewer replicas than this are in sync. */
  readonly repairsBelow?: number | undefined;
  /** This writer has created it, and it was complete at this time. Null: it is not yet. */
  readonly filledAtMs?: number | null;
}

export function firstFacts(state: ReplicaState): ReplicaFacts {
  return {
    doubts: {},
    isCatchingUp: !mayBeInSet(state),
    isLeaving: false,
    isMembershipUnknown: false,
    failingSinceMs: 0,
    isStamped: false,
    isDistrusted: false,
    isSpared: false,
    wasWhole: false,
    joinedAtVersion: 0,
  };
}

interface Moment {
  readonly facts: ReplicaFacts;
  readonly nowMs: number;
  /** The replica's durable version, unless the event comes with a number of its own. */
  readonly value: number;
}

interface FactChange {
  /** The states in which the event can happen; absent: all. */
  readonly in?: readonly ReplicaState[];
  /** Null: the event contradicts the facts. */
  readonly gives: (moment: Moment) => Partial<ReplicaFacts> | null;
}

const doubt = (added: (nowMs: number) => Doubts): FactChange => ({
  gives: ({ facts, nowMs }) => ({ doubts: { ...facts.doubts, ...added(nowMs) } }),
});

const factChanges = {
  damaged: doubt(() => ({ wasDamaged: true })),
  wentBack: doubt(() => ({ hasGoneBack: true })),
  outvoted: doubt(() => ({ isOutvoted: true })),
  refused: doubt((nowMs) => ({ refusedAtMs: nowMs })),
  /** The record names another device for it. */
  moved: doubt(() => ({ refusedAtMs: undefined })),

  /** This writer has made its component, which is empty. */
  created: { in: ['absent'], gives: () => ({ filledAtMs: null }) },
  /** It belongs to a further mirror. The event's number is `repairsBelow`. */
  added: { in: ['absent'], gives: ({ value }) => ({ repairsBelow: value }) },
  /** It was in the layout before this writer, and was not being built. */
  inherited: { gives: () => ({ wasWhole: true }) },
  spared: { in: ['absent'], gives: () => ({ isSpared: true }) },
  stamped: { gives: () => ({ isStamped: true }) },
  /** It has all data, and takes part in flushes from now on. */
  caughtUp: { gives: () => ({ isCatchingUp: false }) },

  /** A change of its membership may take effect, or may have. */
  undecided: { gives: () => ({ isMembershipUnknown: true }) },
  /** The record has it in the in-sync set. The event's number is its version, if that is not the durable one. */
  joined: {
    in: ['joining', 'inSync', 'failing'],
    gives: ({ facts, nowMs, value }) => ({
      isMembershipUnknown: false,
      leftWholeAt: undefined,
      joinedAtVersion: value,
      ...(facts.filledAtMs === null && { filledAtMs: nowMs }),
    }),
  },
  /** Its resync has ended, and it has joined. */
  resynced: { in: ['joining', 'inSync'], gives: () => ({ doubts: {}, repairsBelow: undefined }) },
  /** Its target layout has become the disk's layout. */
  filled: { gives: ({ nowMs }) => ({ filledAtMs: nowMs }) },

  /** Its eviction is decided, or decided anew: other replicas must answer after this. */
  condemned: { gives: ({ nowMs }) => ({ failingSinceMs: nowMs }) },
  distrusted: { in: ['inSync'], gives: () => ({ isDistrusted: true }) },
  /** It has left the set while it was equal to the others. */
  leftWhole: { in: ['failing'], gives: ({ value }) => ({ leftWholeAt: value }) },
  evicted: { in: ['failing'], gives: () => ({ wasWhole: true }) },
  /** No write waits for it any more. */
  detached: { in: ['absent'], gives: () => ({ isCatchingUp: true, isMembershipUnknown: false }) },
  /** Only one change at a time may take it out of the layout. */
  leaves: { gives: ({ facts }) => (facts.isLeaving ? null : { isLeaving: true }) },
  stays: { gives: () => ({ isLeaving: false }) },
} as const satisfies Record<string, FactChange>;

export type FactEvent = keyof typeof factChanges;

/** Null: the event cannot happen in this state, or contradicts the facts. */
export function factsAfter(
  state: ReplicaState,
  event: FactEvent,
  moment: Moment,
): ReplicaFacts | null {
  const change: FactChange = factChanges[event];
  const changed = change.in?.includes(state) === false ? null : change.gives(moment);
  return changed && { ...moment.facts, ...changed };
}
