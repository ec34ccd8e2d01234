// A scratch area learns of the reservations on its host's devices for as long as its capture is open.

import { expect, it } from 'vitest';
import type { Preservation } from '../../storage/api/transfers.ts';
import type { RunnerContext } from '../context.ts';
import { followReservations } from './reservations.ts';

it('passes on the reservations of the own devices when they change', async () => {
  const reserved: Record<string, number> = { s1: 5, s2: 0 };
  const devices = [
    { name: 'main', store: 's1' },
    { name: 'nvme', store: 's2' },
  ];
  let tick: (() => void) | null = null;
  const context = {
    self: 'h1',
    clock: {
      after(_ms: number, callback: () => void) {
        tick = callback;
        return { cancel: () => void (tick = null) };
      },
    },
    storage: {
      hosts: () => [{ host: 'h1', devices }],
      space: { reservedOn: (store: string) => reserved[store] },
    },
  } as unknown as RunnerContext;
  const told: unknown[] = [];
  const preservation = { setReserved: async (it: unknown) => void told.push(it) } as Preservation;
  const following = await followReservations(context, preservation);
  tick!();
  reserved['s2'] = 7;
  tick!();
  following.close();
  expect([told, tick]).toEqual([
    [
      { main: 5, nvme: 0 },
      { main: 5, nvme: 7 },
    ],
    null,
  ]);
});
