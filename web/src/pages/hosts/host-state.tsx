// A host's state in vSphere's words.

import { hasWrongClock, offsetText } from '../../../../src/model/monitoring/clocks.ts';
import { mayBeSplit } from '../../../../src/model/monitoring/split.ts';
import { faultText } from '../../../../src/model/network/guest-networks.ts';
import { graceLeftText } from '../../../../src/model/text/silent-daemon-text.ts';
import { capitalised, stateOfHostText } from '../../../../src/model/text/state-words.ts';
import type { HostReply } from '../../../../src/schema/cluster/cluster.ts';
import { cluster } from '../../api/live.ts';
import { Badge, type Tone } from '../../components/badge.tsx';

const tones: Readonly<Record<HostReply['state'], Tone>> = {
  master: 'good',
  connectedToMaster: 'good',
  election: 'warning',
  networkPartitionedFromMaster: 'warning',
  networkIsolated: 'danger',
  hostDown: 'danger',
  initializationError: 'danger',
  unknown: 'neutral',
};

export function isConnected({ state }: HostReply): boolean {
  return state === 'master' || state === 'connectedToMaster' || state === 'election';
}

export function HostBadges({ host }: { host: HostReply }) {
  return (
    <span class="row">
      <Badge tone={tones[host.state]}>
        {capitalised(stateOfHostText(host, mayBeSplit(cluster.value?.hosts ?? [])))}
      </Badge>
      {host.grace && <Badge tone="warning">Guests paused, {graceLeftText(host.grace)}</Badge>}
      {host.maintenance && <Badge tone="info">Maintenance</Badge>}
      {host.drain === 'shutdown' && <Badge tone="info">Shutting down</Badge>}
      {host.quarantine && <Badge tone="warning">Quarantined</Badge>}
      {host.detours.length > 0 && (
        <Badge tone="warning">
          {host.hasLostStorageLink ? 'Storage link down' : 'Storage detour'}
        </Badge>
      )}
      {host.state !== 'hostDown' &&
        host.capabilities?.networkFaults?.map((fault) => (
          <Badge key={faultText(fault)} tone="warning">
            {capitalised(faultText(fault))}
          </Badge>
        ))}
      {hasWrongClock(host) && (
        <Badge tone="warning">Clock {offsetText(host.clockOffsetMs ?? 0)}</Badge>
      )}
      {host.storage === 'failed' && <Badge tone="danger">Store failed</Badge>}
      {host.storage === 'unreachable' && host.state !== 'hostDown' && (
        <Badge tone="warning">Storage unreachable</Badge>
      )}
    </span>
  );
}
