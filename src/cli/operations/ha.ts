// `holdfast ha status|disarm|arm`.

import { Command, InvalidArgumentError } from '@commander-js/extra-typings';
import { armHa, disarmHa, haStatus } from '../../api/client/operations/ha.ts';
import type { HaChangeReply, HaStatusReply } from '../../api/schema/operations/ha.ts';
import { maxDisarmMs } from '../../model/operations/disarm.ts';
import type { OpenSession } from '../shell/command.ts';
import { examples, note } from '../shell/help.ts';
import type { Io } from '../shell/io.ts';
import { columns, pairs } from '../shell/tables.ts';
import { showView, watchOption } from '../shell/watch.ts';
import { durationUpTo } from '../values/quantity-arguments.ts';

export function haCommands(open: OpenSession): Command {
  const ha = new Command('ha')
    .description('Suspend and resume automatic restarts and moves')
    .addHelpText('after', examples('holdfast ha status', 'holdfast ha disarm --for 30min'));

  ha.command('status')
    .description('Show whether HA is armed, and which VMs wait for a restart')
    .addHelpText('after', examples('holdfast ha status'))
    .addOption(watchOption())
    .action(async ({ watch }, command) => {
      const session = open(command);
      const text = (status: HaStatusReply) => statusText(session.io, status);
      await showView(session, { watch, load: haStatus, text });
    });

  ha.command('disarm')
    .description('Stop HA from restarting and moving VMs by itself')
    .option('--for <duration>', 'arm HA again after this time', expiry)
    .addHelpText(
      'after',
      note('Failovers under way are finished. A guest whose host loses its lease is still paused.'),
    )
    .addHelpText('after', examples('holdfast ha disarm', 'holdfast ha disarm --for 2h'))
    .action(async (options, command) => {
      const session = open(command);
      const change = await disarmHa(await session.client(), options.for);
      const until = change.disarmedUntil === null ? '' : ` until ${utcText(change.disarmedUntil)}`;
      const text = `HA is disarmed${until}. It does not restart VMs that fail.\n`;
      session.print(change, () => text + pendingText(session.io, change));
    });

  ha.command('arm')
    .description('Arm HA, and restart the protected VMs that have failed meanwhile')
    .addHelpText('after', examples('holdfast ha arm'))
    .action(async (_options, command) => {
      const session = open(command);
      const change = await armHa(await session.client());
      session.print(change, () => `HA is armed.\n${pendingText(session.io, change)}`);
    });
  return ha;
}

function expiry(text: string): number {
  const durationMs = Math.round(durationUpTo(maxDisarmMs)(text));
  if (durationMs > 0) return durationMs;
  throw new InvalidArgumentError('Expected more than zero. Without --for, there is no expiry.');
}

function utcText(wallTimeMs: number): string {
  return `${new Date(wallTimeMs).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
}

function pendingText(io: Io, { pendingOn }: HaChangeReply): string {
  if (pendingOn.length === 0) return '';
  return `${io.style('yellow', `Not yet saved on ${pendingOn.join(', ')}.`)} A host gets the change when it is reached again.\n`;
}

function statusText(io: Io, status: HaStatusReply): string {
  const { armed, disarmedSince, disarmedUntil, master, waiting } = status;
  const summary = pairs(io, [
    ['HA', armed ? io.style('green', 'armed') : io.style('red', 'disarmed')],
    ...(disarmedSince === null
      ? []
      : ([
          ['Since', utcText(disarmedSince)],
          ['Until', disarmedUntil === null ? '`holdfast ha arm`' : utcText(disarmedUntil)],
        ] as const)),
    ['Master', master ?? io.style('red', 'none')],
  ]);
  if (waiting.length === 0) return summary;
  const rows = waiting.map(({ name, reason, text }) => [name, reason, text]);
  return `${summary}\n${columns(io, ['WAITING', 'FOR', 'REASON'], rows)}`;
}
