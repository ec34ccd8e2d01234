// The events that are told in the story of a run. The story consists of the hosts' logs, where the room that takes a
// decision tells it once. Most events tell users the same again, so only those are added that no room logs.

import type { EventType } from '../model/events.ts';

export const toldEvents: ReadonlySet<unknown> = new Set<EventType>([
  'vm.ready',
  'vm.silent',
  'vm.hung',
  'vm.panicked',
  'vm.diskDetached',
  'vm.diskAttached',
  'storage.copyAdded',
  'storage.copyLost',
  'storage.copyRemoved',
  'storage.copyRestored',
  'storage.rebuild',
  'storage.restriped',
  'storage.restriping',
  'storage.voterReplaced',
  'storage.damaged',
  'storage.full',
  'storage.badBlock',
  'storage.repaired',
  'storage.unreadable',
]);
