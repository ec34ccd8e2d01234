// `holdfast events`: follows events until it is interrupted or its output is closed.

import { Command } from '@commander-js/extra-typings';
import { createClient } from '../../api/client/client.ts';
import type { EventReply } from '../../api/schema/cluster.ts';
import type { OpenSession } from '../shell/command.ts';
import { findContext } from '../shell/context.ts';
import { recordText } from '../shell/formats.ts';
import { examples } from '../shell/help.ts';
import type { Io } from '../shell/io.ts';
import { inline } from '../shell/terminal.ts';

export function eventCommand(open: OpenSession): Command {
  const events = new Command('events')
    .description('Print recent events and follow new ones')
    .addHelpText(
      'after',
      examples('holdfast events', '# One JSON object per line', 'holdfast events --output json'),
    )
    .action(async (_options, command) => {
      const session = open(command);
      const { io, json } = session;
      // The event reader retries forever, so check first that some host answers.
      await (await session.client()).cluster();
      const { sockets } = await findContext(session.options, io.env);
      const follow = createClient(sockets).events({
        signal: io.closed,
        onLost: (reason) => io.err(`Lost the event stream (${reason}); reconnecting.\n`),
      });
      for await (const event of follow) {
        io.out(json ? recordText(session.format, event) : eventLine(io, event));
      }
    });
  return events;
}

function eventLine(io: Io, event: EventReply): string {
  const time = new Date(event.at).toISOString().slice(0, 23).replace('T', ' ');
  return `${time}  ${event.host.padEnd(10)}  ${io.style('cyan', event.type.padEnd(20))}  ${inline(event.text)}\n`;
}
