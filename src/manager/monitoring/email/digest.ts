// The subject and text of one mail for any number of events. The problems that last come first, since a dead host
// causes dozens of events.

import type { ClusterEvent } from '../../../model/events.ts';
import { type JsonValue } from '../../../model/json.ts';
import { tally } from '../../../model/primitives/totals.ts';
import { printable } from '../../../model/text/printable.ts';
import { problemHeadline, problemLines } from '../../../model/text/problem-text.ts';
import type { Mail } from '../../../ports/notifications.ts';
import type { ProblemReply } from '../../../schema/cluster/cluster.ts';

export type MailedEvent = Pick<ClusterEvent, 'at' | 'host' | 'type' | 'text'> & {
  /** The host that the event is about. */
  readonly about?: JsonValue;
};

const maxListedProblems = 10;
const maxListedEvents = 200;
const maxHeadlineLength = 120;

export function digestOf(
  cluster: string,
  all: readonly MailedEvent[],
  problems: readonly ProblemReply[] = [],
): Pick<Mail, 'subject' | 'text'> {
  const events = withoutRepeats([...all].sort((a, b) => a.at - b.at));
  const failed = events.flatMap(({ type, about }) => (type === 'host.failed' ? [about] : []));
  // A problem that has lasted for days must not hide the news in the subject.
  const news = problems.find(
    ({ code, subjects }) =>
      (code === 'host-down' || code === 'host-partitioned') &&
      subjects.some(({ kind, name }) => kind === 'host' && failed.includes(name)),
  );
  const ordered = news === undefined ? problems : [news, ...problems.filter((it) => it !== news)];
  const lines = [
    ...ordered
      .slice(0, maxListedProblems)
      .flatMap((one) => [
        `${one.severity.toUpperCase()}: ${printable(problemHeadline(one))}`,
        ...problemLines(one).map((line) => `  ${printable(line)}`),
        '',
      ]),
    `Events in Holdfast cluster ${cluster}, with times in UTC:`,
    '',
    ...events.slice(0, maxListedEvents).map(lineOf),
    ...countLines(events.slice(maxListedEvents)),
    '',
    '`holdfast cluster status` shows the present state, and `holdfast events` all events.',
  ];
  const subject =
    news === undefined
      ? shortened(events[0]?.text ?? '') +
        (events.length > 1 ? ` (and ${events.length - 1} more)` : '')
      : shortened([news.title, ...news.effects.slice(0, 1)].join('. '));
  return { subject: `[${cluster}] ${subject}`, text: `${lines.join('\n')}\n` };
}

function shortened(text: string): string {
  const line = printable(text).replace(/\.$/, '');
  return line.length > maxHeadlineLength ? `${line.slice(0, maxHeadlineLength)}...` : line;
}

/** Every host reports another's failure, with the silence that it has measured. Only the first observer's is kept. */
function withoutRepeats(events: readonly MailedEvent[]): MailedEvent[] {
  const observers = new Map<string, string>();
  return events.filter(({ type, host, text, about }) => {
    const isOfNetwork =
      type === 'host.networkFailed' ||
      type === 'host.networkRestored' ||
      type.startsWith('site.link');
    const isOfHost = /^host\.(failed|suspected|up|grace)/.test(type);
    if (!isOfHost && !isOfNetwork) return true;
    const fact = isOfHost && typeof about === 'string' ? `${type} ${about}` : text;
    if (!observers.has(fact)) observers.set(fact, host);
    return observers.get(fact) === host;
  });
}

function lineOf({ at, host, type, text }: MailedEvent): string {
  // oxlint-disable-next-line no-restricted-globals -- it formats the given time, and reads no clock
  const time = new Date(at).toISOString().slice(0, 19).replace('T', ' ');
  return `${time}  ${host}  ${type}  ${printable(text)}`;
}

function countLines(events: readonly MailedEvent[]): string[] {
  const counts = tally(events.map(({ type }) => type));
  return [...counts].map(([type, count]) => `and ${count} more of type ${type}`);
}
