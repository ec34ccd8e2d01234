// One replica whose replies come in an order that the test chooses.

import { expect, it, vi } from 'vitest';
import { loneReplicaOptions } from '../../../test/support/replica-options.ts';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { HoldfastError } from '../../model/errors.ts';
import { componentId, hostId, storeId } from '../../model/ids.ts';
import { noPayload } from '../../peer/frame.ts';
import type { Done, Peer } from '../../peer/peer.ts';
import { Replica } from './replica.ts';

it('completes a resent write only when its latest attempt has landed', () => {
  const sent: { readonly type: string; readonly done: Done }[] = [];
  const peer = {
    self: hostId('host-1'),
    request: (...[, type, , , , done]: Parameters<Peer['request']>) =>
      void sent.push({ type, done }),
  } as Peer;
  const take = (type: string) => {
    expect(sent.map((one) => one.type)).toEqual([type]);
    return (sent.pop() as (typeof sent)[number]).done;
  };
  const opened = (token: string) =>
    take('component.take')(null, { token, incarnation: '', mayHaveLost: false }, noPayload);
  const place = { id: componentId('c'), host: hostId('host-2'), store: storeId('') };
  const replica = new Replica(
    { ...place, sizeBytes: 8192 },
    'inSync',
    loneReplicaOptions(peer, new VirtualClock()),
  );
  replica.openAndFence(() => {});
  opened('1');
  const written = vi.fn<() => void>();
  replica.write(0, new Uint8Array(4096), false, written);
  const firstAttempt = take('component.write');

  // The writer changes from the relay to a lane, on which the answer to the reopen overtakes that to the write.
  replica.read(4096, 4096, false, () => {});
  take('component.read')(new HoldfastError('unreachable', 'another path'), null, noPayload);
  opened('2');
  const secondAttempt = take('component.write');
  firstAttempt(null, null, noPayload);
  expect(written).not.toHaveBeenCalled();
  secondAttempt(null, null, noPayload);
  expect(written).toHaveBeenCalledOnce();
});
