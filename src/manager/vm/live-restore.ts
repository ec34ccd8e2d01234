// The state of a VM's live restore, from its record and from what the hosts announce.

import type { HaHostView } from '../../ha/api.ts';
import { missingBytesOf } from '../../model/backup/live-restore.ts';
import { sum } from '../../model/primitives/totals.ts';
import { repositoryProblem } from '../../model/vm/capabilities.ts';
import { liveRestoreOf } from '../../model/vm/snapshot.ts';
import type { LiveRestoreReply } from '../../schema/vm/live-restore.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { HostContext } from '../context/host.ts';

/** `host` runs the VM. Null: any host may copy. */
export function liveRestoreInfo(
  { runner }: HostContext,
  { vm, spec }: VmView,
  host: string | null,
  online: () => readonly HaHostView[],
): { liveRestore?: LiveRestoreReply } {
  const source = liveRestoreOf(spec);
  if (source === null) return {};
  const progress = runner.liveRestores.progressOf(vm);
  const able = online().filter((one) => one.offer && one.host === (host ?? one.host));
  const outages = able.map(({ offer }) =>
    repositoryProblem(offer?.unreachableRepositories, source.at.path),
  );
  const who = host === null ? 'no host can' : `${host} cannot`;
  const isOut = outages.length > 0 && !outages.includes(null);
  const problem = isOut ? `${who} read the repository: ${outages[0]}` : (progress.failure ?? null);
  const missingBytes = missingBytesOf(source, progress);
  const isDamaged = progress.isOnlyDamage === true && missingBytes > 0;
  return {
    liveRestore: {
      backup: source.backup,
      repository: source.at.path,
      state: problem !== null ? 'stalled' : isDamaged ? 'damaged' : 'copying',
      totalBytes: sum(Object.values(source.disks)),
      missingBytes,
      problem,
      damage: progress.damage ?? null,
    },
  };
}
