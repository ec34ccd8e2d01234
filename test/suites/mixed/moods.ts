// The ways in which the guest behaves for one step (agent.c). In each it would go on by itself, so none excuses a kill.

import type { ErrorCode } from '../../../src/model/errors.ts';
import type { OperationName } from './operations.ts';

interface Mood {
  readonly weight: number;
  /** The step begins with one of these, which meet the mood. */
  readonly aims: readonly OperationName[];
}

const freezing: readonly OperationName[] = ['snapshot', 'backup', 'clone'];

const table = {
  /** Freezes and thaws at once. */
  freezingAgent: { weight: 1, aims: freezing },
  /** Its hook takes nearly all the time that Holdfast waits for a freeze. */
  slowAgent: { weight: 1, aims: freezing },
  /** Freezes, and answers only after Holdfast has given up. */
  hangingAgent: { weight: 1, aims: freezing },
  /** Freezes, exits, and is started again later. */
  dyingAgent: { weight: 1, aims: freezing },
  /** Releases a disk only when the step is over. */
  ignoresUnplug: { weight: 2, aims: ['removeDisk'] },
} satisfies Record<string, Mood>;

export type MoodName = keyof typeof table;
export const moods: Readonly<Record<MoodName, Mood>> = table;

/** What a command to an agent fails with while the agent is away, or the guest is not running. */
export const agentErrors: readonly ErrorCode[] = [
  'not-running',
  'conflict',
  'timeout',
  'outcome-unknown',
];
