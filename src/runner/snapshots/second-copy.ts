// Lets an operation wait until an open disk object has a second copy of its writes. See
// docs/internals/protocols/partial-replicas.md, "Operations keep the second copy".

import type { ObjectId } from '../../model/ids.ts';
import { pause } from '../../ports/clock.ts';
import type { MissingCopy } from '../../storage/api/second-copies.ts';
import type { RunnerContext } from '../context.ts';

const pollMs = 100;
/** A copy that has not begun within this many rounds of repair is not waited for. */
const maxRounds = 10;

/** Resolves with what is still missing. `goesOn` may also throw. */
export async function untilSecondCopy(
  { storage: { secondCopies }, clock, timings }: RunnerContext,
  object: ObjectId,
  goesOn: () => boolean,
): Promise<MissingCopy | null> {
  for (let progressAtMs = clock.now(); ; await pause(clock, pollMs)) {
    const missing = secondCopies.missing(object);
    if (missing === null || missing.outlook === 'impossible' || !goesOn()) return missing;
    if (missing.outlook === 'underWay') progressAtMs = clock.now();
    if (clock.now() - progressAtMs > maxRounds * timings.repairIntervalMs) return missing;
    secondCopies.hurry(object);
  }
}
