// A host's state in vSphere's words.

import type { HostReply } from '../../../../src/schema/cluster/cluster.ts';
import { Badge, type Tone } from '../../components/badge.tsx';

const states: Readonly<Record<HostReply['state'], readonly [string, Tone]>> = {
  master: ['Master', 'good'],
  connectedToMaster: ['Connected', 'good'],
  election: ['Election', 'warning'],
  networkPartitionedFromMaster: ['Network partitioned', 'warning'],
  networkIsolated: ['Network isolated', 'danger'],
  hostDown: ['Down', 'danger'],
  initializationError: ['Initialization error', 'danger'],
  unknown: ['Unknown', 'neutral'],
};

export function isConnected({ state }: HostReply): boolean {
  return state === 'master' || state === 'connectedToMaster' || state === 'election';
}

export function HostBadges({ host }: { host: HostReply }) {
  const [text, tone] = states[host.state];
  return (
    <span class="row">
      <Badge tone={tone}>{text}</Badge>
      {host.maintenance && <Badge tone="info">Maintenance</Badge>}
      {host.drain === 'shutdown' && <Badge tone="info">Shutting down</Badge>}
      {host.quarantine && <Badge tone="warning">Quarantined</Badge>}
      {host.storage === 'failed' && <Badge tone="danger">Store failed</Badge>}
      {host.storage === 'unreachable' && host.state !== 'hostDown' && (
        <Badge tone="warning">Storage unreachable</Badge>
      )}
    </span>
  );
}
