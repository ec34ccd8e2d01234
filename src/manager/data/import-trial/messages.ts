// The message with which a trial asks the host of its copy about the copy's cards.

import type { VmId } from '../../../model/ids.ts';
import type { Message } from '../../../peer/typed-peer.ts';
import type { CardFindings } from '../../../schema/import/trial.ts';
import type { Wanted } from './neighbour.ts';

export interface TrialMessages {
  /** Tries the ports once more, and responds with what has been found so far. */
  'importTrial.checkPorts': Message<Wanted & { readonly vm: VmId }, readonly CardFindings[]>;
}
