import { expect, it } from 'vitest';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import type { DiskState } from './disk-state.ts';
import { Quiesce } from './quiesce.ts';

it('lets all go that it has kept, though requests were to be held for something else meanwhile', async () => {
  const clock = new VirtualClock();
  let idle = () => {};
  const io = { idle: (then: () => void) => (idle = then) };
  const quiesce = new Quiesce({ options: { clock }, io } as unknown as DiskState);
  const did: string[] = [];
  const first = quiesce.whileIdle(async () => void did.push('first'));
  quiesce.defer(() => did.push('request'));
  expect(await quiesce.whileIdle(async () => void did.push('second'))).toBe(false);
  expect(quiesce.isActive).toBe(true);
  idle();
  expect(await first).toBe(true);
  expect(did).toEqual(['first', 'request']);
});
