// What the list of all VMs costs in a large cluster.

import { expect, it } from 'vitest';
import { memorySettings } from '../../test/support/memory-settings.ts';
import type { Ha } from '../ha/api.ts';
import { epoch, hostId, vmId } from '../model/ids.ts';
import { timings } from '../model/limits.ts';
import type { Peer } from '../peer/peer.ts';
import type { Storage, VmView } from '../storage/api/storage.ts';
import { createManager } from './manager.ts';

it('asks HA once for the list of all VMs, and not for each of them', () => {
  let questions = 0;
  const answered = <Answer>(answer: Answer) => {
    questions += 1;
    return answer;
  };
  const host = hostId('host-1');
  const vms = Array.from({ length: 100 }, (_, index) => ({
    vm: vmId(`vm-${index}`),
    name: `vm-${index}`,
    spec: { protected: true },
    lock: { holder: host, epoch: epoch(1) },
    lifecycle: 'ready',
    repairedBy: null,
    detached: [],
    accessible: { accessible: true },
  }));
  const ha = {
    hosts: () => answered([{ host, state: 'master', running: [] }]),
    waiting: () => answered([{ vm: vms[7]?.vm, text: 'no host has room for it' }]),
    moves: { active: () => [] },
    protectionStatus: () => ({ status: 'protected' }),
  };
  const manager = createManager({
    peer: { self: host, on() {} } as unknown as Peer,
    storagePeer: { on() {} },
    storage: {
      watchMetadata() {},
      getMetadata: () => ({ values: [], lastKnown: [], objectReads: 0 }),
      vms: () => vms as unknown as VmView[],
      redundancy: () => ({ state: 'redundant', tolerates: 1, text: null }),
    } as Pick<Storage, 'watchMetadata' | 'getMetadata' | 'vms' | 'redundancy'>,
    ha: ha as unknown as Ha,
    runner: { onUnrecorded() {}, onChange() {}, migrations: { onChange() {} }, providers: {} },
    events: { onEvent() {} },
    clock: { after() {} },
    diskServices: { servedBy: () => null },
    settings: memorySettings(),
    timings,
  } as unknown as Parameters<typeof createManager>[0]);
  const notes = manager.vms().flatMap(({ name, note }) => (note === null ? [] : [[name, note]]));
  expect(notes).toEqual([['vm-7', 'no host has room for it']]);
  expect(questions).toBe(2);
});
