// Changes a disk's record from a worker. The register is on the control thread, and a step of the writer is a function
// that cannot go there. So the step is applied here to the last known record, and the control thread writes the result
// only if the register still has that record. Otherwise the step is applied again to the newer one.

import type { DiskRecord } from '../../../model/record.ts';
import type { ChangeDisk } from '../../disk/open-disk.ts';
import type { ChangeResult, Proposal } from '../procedures.ts';

type CompareAndSwap = (expected: DiskRecord | null, proposal: Proposal) => Promise<ChangeResult>;

/** `known`: the newest record that the host knows, if any. */
export function recordClient(known: DiskRecord | null, swap: CompareAndSwap): ChangeDisk {
  let last = known;
  return async (_object, step) => {
    for (;;) {
      const expected = last;
      let proposal: Proposal = { refuse: true };
      let refusal: unknown = null;
      try {
        const next = expected === null ? null : step(expected);
        proposal = { next: next === expected ? null : next };
      } catch (thrown) {
        // A refusal counts only if it is about the present record, so it goes through the register as well.
        refusal = thrown;
      }
      const result = await swap(expected, proposal);
      if (result.outcome === 'refused') throw refusal;
      last = result.record;
      if (result.outcome === 'committed') return result.record;
    }
  };
}
