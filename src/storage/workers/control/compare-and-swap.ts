// Writes a worker's proposal for a disk's record, if the register still has the record that it was made from.

import { HoldfastError } from '../../../model/errors.ts';
import type { ObjectId } from '../../../model/ids.ts';
import type { DiskRecord } from '../../../model/record.ts';
import type { ChangeDisk } from '../../disk/open-disk.ts';
import type { ChangeResult, Proposal } from '../procedures.ts';

/** A refusal by the register's `decide` means that nothing was written, so the worker may try again. */
export async function compareAndSwap(
  change: ChangeDisk,
  object: ObjectId,
  expected: DiskRecord | null,
  proposal: Proposal,
): Promise<ChangeResult> {
  const expectedText = JSON.stringify(expected);
  const refusals = new Map<unknown, ChangeResult>();
  const refuse = (result: ChangeResult) => {
    const error = new HoldfastError('conflict', `The record of ${object} was not changed`);
    refusals.set(error, result);
    return error;
  };
  try {
    const record = await change(object, (current) => {
      if (JSON.stringify(current) !== expectedText)
        throw refuse({ outcome: 'stale', record: current });
      if ('refuse' in proposal) throw refuse({ outcome: 'refused' });
      return proposal.next ?? current;
    });
    return { outcome: 'committed', record };
  } catch (error) {
    const result = refusals.get(error);
    if (result === undefined) throw error;
    return result;
  }
}
