// The plan and the progress of a cluster update, as text.

import { restartText } from '../../model/ha/evacuation.ts';
import { oldCodeTexts, secondRestartTexts, stepTexts } from '../../model/ha/update.ts';
import { roughDuration } from '../../model/text/rough-duration.ts';
import type { HostSoftwareReply, UpdatePlan, UpdateReply } from '../../schema/cluster/update.ts';
import { durationCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { columns, pairs, withNotes } from '../shell/tables.ts';

export function planText(io: Io, { hosts }: UpdatePlan): string {
  const table = columns(
    io,
    ['HOST', 'VMS', 'MIGRATION', 'SCRIPT'],
    hosts.map(({ name, vms, migrationMs, script }) => [
      name,
      vms,
      durationCell(migrationMs || null, roughDuration),
      script ?? 'apt-get upgrade',
    ]),
  );
  const notes = hosts.flatMap(({ name, stuck, restarts = [], blockers }) => {
    const stays = stuck.map((vm) => `VM ${vm.name} stays. ${vm.reason}`);
    const stops = restarts.map((vm) => restartText(name, vm));
    return [...stops, ...abridged(stays, 10), ...abridged(blockers, 2)].map(
      (text) => `${name}: ${text}`,
    );
  });
  return withNotes(table, [...notes, ...secondRestartTexts(hosts)]);
}

function abridged(texts: readonly string[], most: number): readonly string[] {
  if (texts.length <= most + 1) return texts;
  return [...texts.slice(0, most), `and ${texts.length - most} more (\`--output json\` lists all)`];
}

function stepText({ step, detail, hasRebooted }: UpdateReply['hosts'][number]): string {
  if (step === 'done' && hasRebooted) return 'done, rebooted';
  return detail === null ? stepTexts[step] : `${stepTexts[step]} (${detail})`;
}

export function currentText({ hosts, current }: UpdateReply): string {
  const index = hosts.findIndex(({ name }) => name === current);
  const host = hosts[index];
  return host === undefined
    ? 'done'
    : `${current} (${index + 1}/${hosts.length}): ${stepText(host)}`;
}

export function statusText(
  io: Io,
  status: UpdateReply,
  software: readonly HostSoftwareReply[] = [],
): string {
  const { state, problem, nextStep, hosts, current } = status;
  const summary = pairs(io, [
    ['Update', state === 'failed' ? io.style('red', state) : state],
    ['Problem', problem],
    ['Next step', nextStep],
  ]);
  const steps = hosts.map((host) => [
    host.name,
    host.name === current && problem !== null ? io.style('red', 'failed') : stepText(host),
  ]);
  const code = software.map((host) => [
    host.name,
    host.version ?? '-',
    host.answered ? oldCodeTexts(host).join('; ') || '-' : 'unknown',
  ]);
  return [
    summary,
    ...(steps.length === 0 ? [] : [columns(io, ['HOST', 'STEP'], steps)]),
    ...(code.length === 0 ? [] : [columns(io, ['HOST', 'VERSION', 'OLD CODE'], code)]),
  ].join('\n');
}
