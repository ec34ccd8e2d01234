// Two callers that settle one guest's layers at once.

import { expect, it } from 'vitest';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { GuestLayers, LayerWork } from '../../ports/hypervisor/disk-layers.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm, LocalVms } from '../local-vms.ts';
import type { Teardown } from '../teardown.ts';
import { GuestChains } from './guest-chains.ts';

it('does not let the retry of an adoption end a hold that has begun since', async () => {
  const clock = new VirtualClock();
  const context = {
    clock,
    storage: { vm: () => null, space: { shortage: () => null } },
  } as unknown as RunnerContext;
  const chains = new GuestChains(context, { isClosed: false } as LocalVms, {} as Teardown);
  const entry = { guest: { state: 'running' }, operation: null } as LocalVm;
  const guest = { isConnected: false, unsettled: { kind: 'hold' } as LayerWork | null };
  const layers = Object.assign(guest, {
    async release() {
      if (!guest.isConnected) throw new HoldfastError('timeout', 'no monitor');
      guest.unsettled = null;
    },
  }) as unknown as GuestLayers;

  const adoption = chains.settle(entry, layers, true);
  await clock.run(100);
  guest.isConnected = true;
  const next = chains.settle(entry, layers, true).then(() => (guest.unsettled = { kind: 'hold' }));
  await clock.run(500);
  await Promise.all([adoption, next]);
  expect(guest.unsettled).toEqual({ kind: 'hold' });
});
