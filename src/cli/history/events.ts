// `holdfast events`: prints the events of the whole cluster, and follows new ones until it is interrupted or its output
// is closed.

import { Command, InvalidArgumentError } from '@commander-js/extra-typings';
import { ApiError } from '../../api/client/client.ts';
import type { FollowOptions } from '../../api/client/event-reader.ts';
import { followHistory } from '../../api/client/history.ts';
import { defaultPageEvents, type EventFilter } from '../../model/monitoring/history.ts';
import { eventHead } from '../../report/csv-rows.ts';
import { wholeNumber } from '../shell/arguments.ts';
import { findContext } from '../shell/context.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { EventPrinter } from './event-printer.ts';
import { pointInTime, timesOf } from './time-argument.ts';

const maxLimit = 1_000_000;

export function eventCommand(session: Session): Command {
  return new Command('events')
    .description('Print the events of all hosts, and follow new ones')
    .option('--since <time>', 'from a duration ago, or from a UTC time on', pointInTime)
    .option('--until <time>', 'before a duration ago, or before a UTC time', pointInTime)
    .option('--vm <vms>', 'only events of these VMs, separated by commas', list)
    .option('--host <hosts>', 'only events that these hosts observed', list)
    .option('--user <users>', 'only audit records of these users', list)
    .option('--type <types>', 'only these types, or groups such as failover', list)
    .option(
      '-n, --limit <count>',
      `only the newest events (default: ${defaultPageEvents}, or all with --since or as CSV)`,
      wholeNumber(1, maxLimit),
    )
    .option('-f, --follow', 'go on printing new events, until Ctrl-C')
    .option('--no-follow', 'exit after the recorded events')
    .note('Without any of these options, it follows, except as CSV.')
    .examples(
      'holdfast events',
      'holdfast events --since 2h --vm web',
      'holdfast events --since 2026-01-31 --until "2026-01-31 14:30" --type failover,host.failed',
      'holdfast events --user alice --since 30d --output csv',
      '# One JSON object per line',
      'holdfast events --follow --output json',
    )
    .action(async ({ vm, host, user, type, limit, follow, ...period }) => {
      if (period.until !== undefined && follow === true) {
        throw new UsageError('--until and --follow exclude each other.');
      }
      const [since, until] = await timesOf(session, period.since, period.until);
      if (since !== undefined && until !== undefined && since >= until) {
        throw new UsageError('--since must be earlier than --until.');
      }
      const filter = { since, until, vms: vm, hosts: host, users: user, types: type };
      // A file for a spreadsheet ends, and has all events.
      const isCsv = session.io.csv !== undefined;
      const isPlain = [limit, ...Object.values(filter)].every((value) => value === undefined);
      const follows = follow ?? (isPlain && !isCsv);
      const printer = new EventPrinter(session, await session.client(), filter);
      session.io.csv?.write([eventHead]);
      if ((since !== undefined || isCsv) && limit === undefined) await printer.printRest();
      else await printer.printLast(limit ?? defaultPageEvents);
      if (follows) await followCluster(session, printer, filter);
    });
}

function list(text: string, previous: string[] | undefined): string[] {
  const items = text.split(',').map((item) => item.trim());
  if (items.includes('')) throw new InvalidArgumentError('Expected names, separated by commas.');
  return [...(previous ?? []), ...items];
}

function followOptions({ io }: Session): FollowOptions {
  return {
    signal: io.closed,
    onLost: (reason) => io.err(`Lost the event stream (${reason}); reconnecting.\n`),
  };
}

async function followCluster(
  session: Session,
  printer: EventPrinter,
  filter: EventFilter,
): Promise<void> {
  const { sockets } = await findContext(session.options, session.io.env);
  for await (const update of followHistory(sockets, filter, followOptions(session))) {
    if (update.kind === 'event') printer.print(update.event);
    else if (update.kind === 'gaps') printer.reportGaps(update.gaps);
    else {
      // If no host answers, this stream breaks too, and the next one begins with another attempt.
      await printer.printRest().catch((error: unknown) => {
        if (!(error instanceof ApiError)) throw error;
        session.io.err(`Events may be missing: ${error.message}\n`);
      });
    }
  }
}
