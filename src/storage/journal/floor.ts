// The floor of an open store: the feature level that a build must support to open it again.

import { HoldfastError } from '../../model/errors.ts';
import type { Journal } from './journal.ts';
import { withFloor } from './superblock.ts';

export interface Floor {
  /** The floor that both copies of the superblock have; 0 if the store could not be opened. */
  floor(): number;
  /** Resolves when both copies have it, so that older builds refuse the store even if one copy is damaged later. */
  raiseFloor(floor: number): Promise<void>;
}

/** `journal` is the opened store, or the reason why it could not be opened. */
export function floorOf(journal: Journal | HoldfastError): Floor {
  let durable = journal instanceof HoldfastError ? 0 : (journal.superblock.state.floor ?? 0);
  return {
    floor: () => durable,
    async raiseFloor(floor) {
      if (floor <= durable) return;
      if (journal instanceof HoldfastError) throw journal;
      // In a store that somebody has emptied, a superblock alone would look like damage.
      await journal.assertExists();
      if (journal.failure !== null) throw journal.failure;
      await journal.superblock.update(withFloor(journal.superblock.state, floor));
      await journal.superblock.writeOther();
      durable = Math.max(durable, floor);
    },
  };
}
