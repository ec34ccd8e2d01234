// The parts of a mirror that its background copies work with.

import type { Clock } from '../../../ports/clock.ts';
import type { SurveyQuery } from '../../block/data-walk.ts';
import type { Remains } from '../../block/entries.ts';
import type { Range } from '../../block/piece-map.ts';
import type { ClosedRegions } from '../closed-regions.ts';
import type { DirtyRegions } from '../dirty-regions.ts';
import type { PartialCopy } from '../partial/partial-copy.ts';
import type { BadBlock, ReadSources } from '../read-repair.ts';
import type { Replica } from '../replica.ts';

export interface Stripe {
  readonly replicas: readonly Replica[];
  readonly clock: Clock;
  readonly gate: { isOpen(): boolean };
  readonly dirty: DirtyRegions;
  readonly closed: ClosedRegions;
  /** Zeroed space may be deallocated. */
  readonly canUnmap: boolean;
  /** Whether its disk has a partial replica, in use or retired. */
  readonly hasPartials: () => boolean;
  /** The partial replica in use. */
  readonly partial: () => PartialCopy | null;
  readonly sizeBytes: () => number;
  /** The replica that `read` would use now. */
  readonly source: () => Replica | undefined;
  /** Reads from an in-sync replica. The caller keeps requests out of the range. */
  readonly read: (
    range: Range,
    sources: ReadSources,
    done: (bytes: Uint8Array, bad: readonly BadBlock[]) => void,
  ) => void;
  /** See `healBlock`. */
  readonly heal: (offset: number, proven: Required<Remains>) => Promise<boolean>;
  /** Keeps requests out of the range until it is released. */
  readonly lock: (range: Range, locked: (release: () => void) => void) => void;
  /** Calls back with the number of bytes at the start of the range that are empty on the source and on this replica. */
  readonly emptyOnBoth: (replica: Replica, range: Range, done: (bytes: number) => void) => void;
  /** Calls back with the parts of the ranges that may have data on the source or on this replica. */
  readonly surveyBoth: (replica: Replica, ...query: Parameters<SurveyQuery>) => void;
}
