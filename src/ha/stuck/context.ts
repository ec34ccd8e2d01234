// What the handling of stuck guests uses of its host.

import type { HostId } from '../../model/ids.ts';
import { type MessageMap, type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { HaContext } from '../context.ts';
import type { Evacuation } from '../quarantine/evacuation.ts';
import type { Targets } from '../targets.ts';
import type { ProtectionView } from '../view/protection-view.ts';

export interface StuckContext extends HaContext {
  readonly targets: Targets;
  readonly protection: ProtectionView;
  readonly evacuation: Evacuation;
  readonly hasMaster: () => boolean;
  readonly isArmed: () => boolean;
}

/** The network that reaches the host; null if neither does. */
export function peerFor<Messages extends MessageMap<Messages>>(
  { membership, storage, peer, storagePeer }: Omit<StuckContext, 'evacuation'>,
  host: HostId,
): TypedPeer<Messages> | null {
  if (membership.member(host)?.condition === 'linked') return typedPeer(peer);
  return storagePeer && storage.reachableHosts().includes(host) ? typedPeer(storagePeer) : null;
}
