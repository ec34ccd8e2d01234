// Warnings about standby VMs that miss their recovery point objective, or are about to.

import { formatDuration } from '../../model/quantities.ts';
import { roughDuration } from '../../model/text/rough-duration.ts';
import type { Warning } from '../../model/warnings.ts';
import type { StandbyReply } from '../../schema/standby/standbys.ts';
import { firstFew } from './vms.ts';

export function standbyWarnings(standbys: readonly StandbyReply[]): Warning[] {
  const all = standbys.flatMap(warningsOf);
  const list = 'holdfast standby list';
  return [...firstFew('standby-failed', all, list), ...firstFew('standby-late', all, list)];
}

function warningsOf({ name, ageMs, rpoMs, isLate, problem }: StandbyReply): Warning[] {
  const update = `\`holdfast standby update ${name}\``;
  const age = ageMs === null ? 'has no recovery point' : `is ${roughDuration(ageMs)} behind`;
  const failed: Warning = {
    code: 'standby-failed',
    text: `Standby VM ${name} is not updated: ${problem}`,
    fix: `Remove the cause, then ${update}.`,
  };
  const late: Warning = {
    code: 'standby-late',
    text: `Standby VM ${name} ${age}, and its RPO is ${formatDuration(rpoMs)}`,
    fix: `Check the backup schedule of its original. ${update} applies the newest backup.`,
  };
  return [...(problem === null ? [] : [failed]), ...(isLate ? [late] : [])];
}
