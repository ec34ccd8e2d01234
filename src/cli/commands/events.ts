// `holdfast events`: prints what happens, as it happens, until it is interrupted or its reader leaves.

import { Command } from '@commander-js/extra-typings';
import { createClient } from '../../api/client/client.ts';
import type { OpenSession } from '../shell/command.ts';
import { findContext } from '../shell/context.ts';
import { eventLine } from '../shell/tables.ts';

export function eventCommand(open: OpenSession): Command {
  const events = new Command('events')
    .description('the last events, then each new one; one JSON object a line with --output json')
    .action(async (_options, command) => {
      const session = open(command);
      const { io, json } = session;
      // Ask something first: following events tries for ever to connect, but it must be an error if the cluster is not
      // there.
      await (await session.client()).cluster();
      const { sockets } = await findContext(session.options, io.env);
      const follow = createClient(sockets).events({
        signal: io.closed,
        onLost: (reason) =>
          io.err(`The stream of events broke off (${reason}); seeking it again.\n`),
      });
      for await (const event of follow) {
        io.out(json ? `${JSON.stringify(event)}\n` : eventLine(io, event));
      }
    });
  return events;
}
