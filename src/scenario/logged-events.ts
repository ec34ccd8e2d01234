// The events that appear in the trace of a run. The trace consists of the hosts' logs, in which each module logs its
// own decisions. Most events repeat those, so only the events that no module logs are added.

import type { EventType } from '../model/events.ts';

export const tracedEvents: ReadonlySet<unknown> = new Set<EventType>([
  'balancing.moving',
  'balancing.failed',
  'host.quarantined',
  'host.quarantineEnded',
  'vm.evacuating',
  'vm.ready',
  'vm.silent',
  'vm.hung',
  'vm.panicked',
  'vm.diskDetached',
  'vm.diskAttached',
  'vm.diskAdded',
  'vm.diskRemoved',
  'vm.diskResized',
  'storage.copyAdded',
  'storage.copyLost',
  'storage.copyRemoved',
  'storage.copyRestored',
  'storage.rebuild',
  'storage.restriped',
  'storage.restriping',
  'storage.voterReplaced',
  'storage.damaged',
  'storage.deviceSlow',
  'storage.deviceRecovered',
  'storage.evacuating',
  'storage.full',
  'storage.pathBlackHole',
  'storage.pathRestored',
  'storage.badBlock',
  'storage.repaired',
  'storage.unreadable',
]);
