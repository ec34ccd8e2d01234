// The salvage protocol (`salvage.*`): reads of a component without a fence. No request changes the component.

import type { ComponentId } from '../../model/ids.ts';
import type { Fence } from '../../model/record.ts';
import type { Message } from '../../peer/typed-peer.ts';
import type { ComponentShape, Versions } from '../block/messages.ts';

/** The longest payload of a response. */
export const maxPieceBytes = 4 * 1024 * 1024;

export interface SalvageMessages {
  'salvage.inspect': Message<SalvageSource, ComponentFacts>;
  /** The payload of the response is the data. */
  'salvage.read': Message<SalvageRead, SalvagedPiece>;
  /** The payload is all of the range, and only what the drive does not have is `bad`. */
  'salvage.unchecked': Message<UncheckedRead, Pick<SalvagedPiece, 'bad'>>;
}

export interface SalvageSource {
  readonly component: ComponentId;
  /** Its newest copy among the host's found replicas. Only a recovery asks for that, because it may be an old one. */
  readonly isFound?: true;
}

export interface ComponentFacts {
  readonly fence: Fence;
  /** Unix milliseconds; null if the device does not say. */
  readonly lastWriteAt: number | null;
  /** How many regions at the end all have their write-intent bits set. A new replica starts with all bits set, and a
   * resync clears them in ascending order, so what it has not reached yet lies within these regions. */
  readonly dirtyTailRegions: number;
  /** Absent in format 1. */
  readonly versions?: Versions;
  /** Its files contradict each other. */
  readonly isDamaged?: true;
}

/** Asks for the first piece of a range of whole blocks that is not known to be empty. */
export interface SalvageRead extends SalvageSource {
  readonly offset: number;
  readonly end: number;
  /** All writes were flushed, so a block that its checksum does not confirm is bad. */
  readonly isFlushed?: true;
}

export interface UncheckedRead extends ComponentShape, SalvageSource {
  readonly offset: number;
  readonly end: number;
}

export interface SalvagedPiece {
  /** Where the payload begins. The range is zeros up to there. */
  readonly offset: number;
  /** Offsets of the blocks that are corrupt or unreadable. They are zeros in the payload. */
  readonly bad: readonly number[];
  /** Bytes that are in the payload although their checksums could not confirm them. */
  readonly unverifiedBytes: number;
  /** Offsets of their blocks. A piece from bare files has only the count. */
  readonly unverified?: readonly number[];
}

export type Piece = SalvagedPiece & { readonly bytes: Uint8Array };
