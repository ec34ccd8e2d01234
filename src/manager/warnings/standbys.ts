// Warnings about standby VMs that miss their recovery point objective, or are about to.

import { formatDuration } from '../../model/quantities.ts';
import { roughDuration } from '../../model/text/rough-duration.ts';
import type { Warning } from '../../model/warnings.ts';
import type { StandbyReply, StandbyTagReply } from '../../schema/standby/standbys.ts';
import { firstFew } from './vms.ts';

const codes = ['standby-missing', 'standby-failed', 'standby-late'] as const;

export function standbyWarnings(
  standbys: readonly StandbyReply[],
  tags: readonly StandbyTagReply[],
): Warning[] {
  const all = [...standbys.flatMap(warningsOf), ...tags.flatMap(gapWarnings)];
  return codes.flatMap((code) => firstFew(code, all, 'holdfast standby list'));
}

function gapWarnings({ tag, repository, missing, problem }: StandbyTagReply): Warning[] {
  const unread: Warning = {
    code: 'standby-missing',
    text: `New VMs with the tag ${tag} get no standby VM: ${problem}`,
    fix: `\`holdfast backup repository check ${repository}\` tests the repository.`,
  };
  const known = missing.map(
    ({ origin, name, reason }): Warning => ({
      code: 'standby-missing',
      text: `VM ${name} has the tag ${tag}, but no standby VM: ${reason}`,
      fix: `Unless \`holdfast task list\` shows its copy, remove the cause and run \`holdfast standby add ${origin} --from ${repository}\`. --as gives it another name.`,
    }),
  );
  return problem === null ? known : [unread, ...known];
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
