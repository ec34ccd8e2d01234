// How old a VM's last good and last tested backup are.

import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { Badge } from '../../components/badge.tsx';
import { formatDuration, formatTime } from '../../format.ts';

function Age({ at }: { at: number }) {
  const minutes = Math.floor((Date.now() - at) / 60_000);
  return (
    <span title={formatTime(at)}>
      {minutes < 1 ? 'Just now' : `${formatDuration(minutes * 60_000)} ago`}
    </span>
  );
}

export function LastBackup({ vm: { backups, power } }: { vm: VmReply }) {
  if (backups === undefined) return <>–</>;
  if (backups.lastGoodAt !== null) return <Age at={backups.lastGoodAt} />;
  return power === 'running' ? <Badge tone="warning">No backup</Badge> : <>None</>;
}

export function LastTested({ vm: { backups } }: { vm: VmReply }) {
  return (
    <>
      {backups?.lastTestedAt ? <Age at={backups.lastTestedAt} /> : 'None'}{' '}
      {backups?.lastTest?.error && <Badge tone="danger">Last test failed</Badge>}
    </>
  );
}
