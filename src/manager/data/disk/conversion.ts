// Describes the conversion of disks to format 2 to the operator: its progress, what holds it up, and what to do.

import { action, advise, type Hint } from '../../../model/facts/action.ts';
import { anyVm, hostSubject } from '../../../model/facts/subject.ts';
import { namesText } from '../../../model/text/names-text.ts';
import { type Warning, warning } from '../../../model/warnings.ts';
import type { ConversionReply } from '../../../schema/cluster/upgrade.ts';
import type { ConversionObstacle, UnconvertedDisk } from '../../../storage/api/storage.ts';
import type { VmContext } from '../../services/vm/context.ts';

type Context = Pick<VmContext, 'storage'>;

interface Group {
  readonly obstacle: ConversionObstacle;
  readonly disks: string[];
}

const maxNamed = 5;

export function conversionOf({ storage }: Context): ConversionReply {
  const { disksConverted, bytesConverted, left } = storage.conversion();
  return {
    disksConverted,
    disksLeft: left.length,
    bytesConverted,
    bytesLeft: left.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    obstacles: groupsOf(left).map((group) => {
      const { obstacle, disks } = group;
      const { text, fix } = accountOf(group);
      const host = 'host' in obstacle ? obstacle.host : null;
      const device = 'device' in obstacle ? obstacle.device : null;
      const { hint, actions } = fix;
      return { reason: obstacle.reason, host, device, disks, text, fix: hint, actions };
    }),
  };
}

/** A resync ends by itself, so it gets no warning. */
export function conversionWarnings({ storage }: Context): Warning[] {
  return groupsOf(storage.conversion().left).flatMap((group) => {
    const { obstacle } = group;
    if (obstacle.reason === 'resyncing') return [];
    const { text, fix } = accountOf(group);
    const hosts = 'host' in obstacle ? [hostSubject(obstacle.host)] : [];
    return {
      ...warning('conversion-waiting', text, fix, ...hosts, anyVm),
      ...('device' in obstacle && { device: obstacle.device }),
      causes: obstacle.reason === 'away' ? hosts : [],
    };
  });
}

function groupsOf(left: readonly UnconvertedDisk[]): Group[] {
  const byObstacle = Map.groupBy(left, (one) => JSON.stringify(one.obstacle));
  return [...byObstacle.keys()].sort().flatMap((key) => {
    const alike = byObstacle.get(key) ?? [];
    const obstacle = alike[0]?.obstacle ?? null;
    return obstacle === null ? [] : { obstacle, disks: alike.map(({ disk }) => disk).sort() };
  });
}

function accountOf({ obstacle, disks }: Group): { text: string; fix: Hint } {
  const [why, fix] = explained(obstacle);
  return { text: `The conversion of ${namesText(disks, maxNamed)} waits: ${why}`, fix };
}

function explained(obstacle: ConversionObstacle): [why: string, fix: Hint] {
  const list = action('GET /v1/objects', { query: { problems: true } });
  switch (obstacle.reason) {
    case 'away':
      return [
        `a replica on ${obstacle.host} is out of reach`,
        advise`Bring ${obstacle.host} or its device back, or wait until the replica is rebuilt elsewhere. ${list} shows the replicas.`,
      ];
    case 'out-of-sync':
      return [
        `a replica on ${obstacle.host} is out of sync`,
        advise`The conversion continues after the resync. If none begins, ${list} shows why.`,
      ];
    case 'resyncing':
      return [
        `a replica on ${obstacle.host} is being resynchronised`,
        advise`The conversion continues after the resync.`,
      ];
    case 'device-full':
      return [
        `device ${obstacle.device} of ${obstacle.host} is full`,
        advise`Free a few MiB for each replica on it, or move replicas away: ${action('POST /v1/cluster/balance/disks')}.`,
      ];
    case 'inaccessible':
      return [
        'too few voters are in reach',
        advise`Bring the missing hosts back. ${list} names them.`,
      ];
    case 'damaged':
      return [
        'no replica can read any block',
        advise`Restore the VM from a backup, or remove the disk.`,
      ];
  }
}
