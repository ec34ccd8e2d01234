// `holdfast vm timeline`: the outages and migrations of a VM, each with its parts drawn to scale.

import type { Command } from '@commander-js/extra-typings';
import { restartReasons } from '../../model/ha/restart.ts';
import type { TimelineEntryReply, VmTimelineReply } from '../../schema/monitoring/history.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { vmCommand } from '../shell/subjects.ts';
import { inline } from '../shell/terminal.ts';
import { spanText } from '../shell/texts.ts';
import { showView, watchOption } from '../shell/watch.ts';
import { gapText } from './event-printer.ts';
import { timeText } from './time-argument.ts';

const barColumns = 30;

const partLabels: Readonly<Record<string, string>> = {
  storage: 'storage wait',
  capacity: 'capacity wait',
  dependency: 'dependency wait',
  hostsOff: 'all hosts off',
  disarmed: 'HA disarmed',
  guestReady: 'guest ready',
  switchover: 'switch-over',
};

export function addTimeline(vm: Command, session: Session): void {
  vmCommand(vm, 'timeline')
    .description("List a VM's outages and migrations, and where their time went")
    .addOption(watchOption())
    .examples('holdfast vm timeline web')
    .action(async (name, { watch }) => {
      await showView(session, {
        watch,
        load: (client) => client.call('GET /v1/vms/:vm/timeline', { vm: name }),
        text: (timeline) => timelineText(session, timeline),
      });
    });
}

function timelineText(session: Session, timeline: VmTimelineReply): string {
  const { name, entries, truncated, gaps } = timeline;
  const blocks = entries.map((entry) => entryText(session.io, entry));
  if (entries.length === 0) blocks.push(`No outage or migration of VM ${name} is recorded.\n`);
  if (truncated)
    blocks.unshift(`Older entries are left out; see \`holdfast events --vm ${name}\`.\n`);
  if (gaps.length > 0) blocks.push(gaps.map((gap) => gapText(session, gap)).join(''));
  return blocks.join('\n');
}

function entryText(io: Io, entry: TimelineEntryReply): string {
  const { kind, outcome, startedAt, durationMs, downtimeMs, from, to, text, parts, restart } =
    entry;
  const title =
    kind === 'migration'
      ? `Migration from ${from} to ${to}`
      : `Outage${from === null ? '' : ` on ${from}`}`;
  const facts = [
    outcome === 'unknown'
      ? 'end unknown'
      : outcome + (kind === 'outage' && to !== null ? ` on ${to}` : ''),
    ...(durationMs === null
      ? []
      : [`${spanText(durationMs)}${outcome === 'ongoing' ? ' so far' : ' in all'}`]),
    ...(downtimeMs === null ? [] : [`downtime ${spanText(downtimeMs)}`]),
  ];
  const scale = barColumns / Math.max(1, durationMs ?? parts.at(-1)?.offsetMs ?? 0);
  const lines = [
    text,
    ...parts.map((part) => {
      const label = (partLabels[part.name] ?? part.name).padEnd(15);
      const length = (part.durationMs === null ? '?' : spanText(part.durationMs)).padStart(10);
      const begin = Math.min(Math.round(part.offsetMs * scale), barColumns - 1);
      const end = Math.round((part.offsetMs + (part.durationMs ?? 0)) * scale);
      const bar = ' '.repeat(begin) + (end > begin ? '#'.repeat(end - begin) : '.');
      return `${label} ${length}  |${bar.padEnd(barColumns)}|  ${part.note ?? ''}`.trimEnd();
    }),
    ...(restart === null
      ? []
      : [
          `Evidence of master ${restart.master} (term ${restart.term}): ${restartReasons[restart.finding] ?? restart.finding}`,
          ...restart.evidence.map((seen) => `- ${seen}`),
        ]),
  ];
  const head = `${timeText(startedAt).slice(0, 19)} UTC  ${title}: ${facts.join(', ')}`;
  return `${io.style('bold', inline(head))}\n${lines.map((line) => `  ${inline(line)}\n`).join('')}`;
}
