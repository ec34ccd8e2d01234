// The answers of `vm why` and `host why` as text. The sentences are the daemon's; this only lays them out.

import { roughDuration } from '../../model/text/rough-duration.ts';
import { hostStateText, protectionWords } from '../../model/text/state-words.ts';
import type { HostExplanationReply, VmExplanationReply } from '../../schema/monitoring/why.ts';
import type { Io } from '../shell/io.ts';
import { type Pair, pairs } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { timeText } from '../shell/texts.ts';

type Explanation = VmExplanationReply | HostExplanationReply;
type Finding = Explanation['findings'][number];

export function vmExplanationText(io: Io, answer: VmExplanationReply): string {
  return explanationText(io, answer, [
    ['State', answer.state],
    ['Protection', protectionWords(answer.protection)],
  ]);
}

export function hostExplanationText(io: Io, answer: HostExplanationReply): string {
  return explanationText(io, answer, [
    ['State', hostStateText(answer.state)],
    ['HA network', contactsText(answer.haNetwork)],
    ['Storage network', contactsText(answer.storageNetwork)],
    ['Takes VMs', answer.takesVms],
    ['Takes data', answer.takesData],
  ]);
}

function contactsText({ seenBy, notSeenBy }: HostExplanationReply['haNetwork']): string {
  const parts = [
    ...(seenBy.length === 0 ? [] : [`seen by ${seenBy.join(', ')}`]),
    ...(notSeenBy.length === 0 ? [] : [`not seen by ${notSeenBy.join(', ')}`]),
  ];
  return parts.join('; ') || 'no other host is in contact';
}

function explanationText(io: Io, answer: Explanation, overview: readonly Pair[]): string {
  const { summary, findings, view, at } = answer;
  const blocks = findings.map((finding, index) => {
    const rows = [...(index === 0 ? overview : []), ...rowsOf(finding, at)];
    const head = io.style('bold', inline(index === 0 ? summary : finding.text));
    const gap = index === 0 ? '\n' : '';
    return `${head}\n${gap}${pairs(io, rows)}${actionsText(finding)}`;
  });
  const limitation =
    view.limitation === null ? [] : [`${io.style('yellow', inline(view.limitation))}\n`];
  return [...blocks, ...limitation].join('\n');
}

function rowsOf({ since, details, next }: Finding, at: number): Pair[] {
  return [
    ['Since', since === null ? null : `${timeText(since)} UTC (${roughDuration(at - since)} ago)`],
    ['Details', details],
    ['Next', next],
  ];
}

/** Each command has a line of its own, so that it can be copied. */
function actionsText({ actions }: Finding): string {
  if (actions.length === 0) return '';
  const lines = actions.map(({ text, command }) =>
    command === null ? `  ${inline(text)}.\n` : `  ${inline(text)}:\n    ${inline(command)}\n`,
  );
  return `\nWhat you can do:\n${lines.join('')}`;
}
