import { expect, it } from 'vitest';
import { HoldfastError } from '../../../model/errors.ts';
import { objectId } from '../../../model/ids.ts';
import type { DiskRecord } from '../../../model/record.ts';
import type { ChangeDisk } from '../../disk/open-disk.ts';
import { compareAndSwap } from '../control/compare-and-swap.ts';
import { recordClient } from './record-client.ts';

const object = objectId('disk');
const sized = (sizeBytes: number) => ({ sizeBytes }) as DiskRecord;

/** A client that knows size 1, of a register that has size 2. */
function staleClient() {
  const register = { record: sized(2) };
  const change: ChangeDisk = async (_, step) => (register.record = step(register.record));
  const client = recordClient(sized(1), (...swap) => compareAndSwap(change, object, ...swap));
  return { register, client };
}

function refusing(sizeBytes: number) {
  return (current: DiskRecord) => {
    if (current.sizeBytes === sizeBytes) throw new HoldfastError('fenced', 'refused');
    return sized(10 * current.sizeBytes);
  };
}

it('applies a step to the present record, even if it refuses the known one', async () => {
  const { register, client } = staleClient();
  expect(await client(object, refusing(1))).toEqual(sized(20));
  expect(register.record).toEqual(sized(20));
});

it('writes nothing if the step refuses the present record', async () => {
  const { register, client } = staleClient();
  await expect(client(object, refusing(2))).rejects.toThrow('refused');
  expect(register.record).toEqual(sized(2));
});
