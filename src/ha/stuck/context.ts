// What the handling of stuck guests uses of its host.

import type { HostId } from '../../model/ids.ts';
import type { Peer } from '../../peer/peer.ts';
import { type MessageMap, type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { Clock } from '../../ports/clock.ts';
import type { VmRunner } from '../../runner/api.ts';
import type { HaStorage } from '../api.ts';
import type { Emit } from '../events.ts';
import type { Membership } from '../membership/membership.ts';
import type { Evacuation } from '../quarantine/evacuation.ts';
import type { Targets } from '../targets.ts';
import type { ProtectionView } from '../view/protection-view.ts';

export interface StuckContext {
  readonly self: HostId;
  readonly clock: Clock;
  readonly peer: Peer;
  readonly storagePeer?: Peer;
  readonly storage: HaStorage;
  readonly runner: VmRunner;
  readonly membership: Membership;
  readonly targets: Targets;
  readonly protection: ProtectionView;
  readonly evacuation: Evacuation;
  readonly emit: Emit;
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
