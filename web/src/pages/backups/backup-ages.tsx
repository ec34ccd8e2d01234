// How old a VM's last good and last tested backup are.

import { capitalised } from '../../../../src/model/text/state-words.ts';
import { backupWord } from '../../../../src/model/vm/vm-words.ts';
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

/** `isBrief`: a failure takes the place of the age. */
export function LastBackup({ vm, isBrief = false }: { vm: VmReply; isBrief?: boolean }) {
  if (vm.backups === undefined) return <>–</>;
  const { lastGoodAt } = vm.backups;
  const word = backupWord(vm);
  const trouble = word && <Badge tone={word[1]}>{capitalised(word[0])}</Badge>;
  if (trouble && isBrief) return trouble;
  return (
    <>
      {lastGoodAt === null ? 'Never' : <Age at={lastGoodAt} />} {trouble}
    </>
  );
}

export function LastTested({ vm: { backups } }: { vm: VmReply }) {
  return (
    <>
      {backups?.lastTestedAt ? <Age at={backups.lastTestedAt} /> : 'Never'}{' '}
      {backups?.lastTest?.error && <Badge tone="danger">Last test failed</Badge>}
    </>
  );
}
