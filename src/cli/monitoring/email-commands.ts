// `holdfast email create|list|test|remove`.

import { Command } from '@commander-js/extra-typings';
import { formatAddress, parseAddress } from '../../model/address.ts';
import { selectionText, smtpSecurities } from '../../model/monitoring/email.ts';
import type { EmailReply } from '../../schema/monitoring/email.ts';
import { passwordFileOption, readPassword } from '../access/prompts.ts';
import { plainName } from '../shell/arguments.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import { readInput } from '../shell/input.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { tableOf } from '../shell/tables.ts';
import { showReply, watchOption } from '../shell/watch.ts';
import { printSaved } from '../tables/pending.ts';
import { accumulated } from '../values/option-rules.ts';

const list = accumulated((text) => text.split(',').map((one) => one.trim()));

export function emailCommands(session: Session): Command {
  const email = new Command('email')
    .description('Send chosen events by e-mail')
    .examples('holdfast email list');
  addCreate(email, session);

  email
    .command('list')
    .description('List the e-mail notifications, with the deliveries of the answering host')
    .examples('holdfast email list')
    .addOption(watchOption())
    .action(({ watch }) =>
      showReply(session, { watch, text: emailTable }, 'GET /v1/email-notifications'),
    );

  email
    .command('test')
    .description('Send a test message from the answering host')
    .argument('<name>', 'name of the notification')
    .examples('holdfast email test ops')
    .action(async (notification) => {
      const result = await session.during(
        'sending',
        session.call('POST /v1/email-notifications/:notification/test', { notification }),
      );
      session.print(result, ({ from, error }) =>
        error === null
          ? `The mail server accepted a test message from ${from}.\n`
          : `${from} cannot send the test message: ${error}.\n`,
      );
      if (!result.delivered) throw new AlreadyReported();
    });

  email
    .command('remove')
    .description('Remove an e-mail notification')
    .argument('<name>', 'name of the notification')
    .examples('holdfast email remove ops')
    .action(async (notification) => {
      const removal = await session.call('DELETE /v1/email-notifications/:notification', {
        notification,
      });
      printSaved(
        session,
        { removed: notification, ...removal },
        `Removed e-mail notification ${notification}.`,
      );
    });
  return email;
}

function addCreate(email: Command, session: Session): void {
  email
    .command('create')
    .description('Create an e-mail notification')
    .argument('<name>', 'name of the notification: lower-case letters, digits, hyphens', plainName)
    .requiredOption('--server <address>', 'the SMTP server, as HOST or HOST:PORT')
    .requiredOption('--from <address>', "the sender's address")
    .requiredOption('--to <addresses>', 'the recipients, separated by commas', list)
    .option(
      '--events <types>',
      'event types or groups, separated by commas (default: failovers, and failures of hosts, storage and backups)',
      list,
    )
    .choiceOption('--security <mode>', 'how the connection is encrypted', smtpSecurities)
    .option('--ca-file <file>', "trust this certificate, or this CA's, for the server")
    .option('--user <name>', 'log in to the server with this name')
    .addOption(passwordFileOption())
    .note(
      'The default is starttls, and tls on port 465. The default port is 587 for starttls, 465 for tls and 25 for none. The login is never shown again.',
    )
    .examples(
      'holdfast email create ops --server smtp.example.com --user holdfast \\',
      '  --from holdfast@example.com --to ops@example.com',
    )
    .action(async (name, { server, from, to, events, security, caFile, user, passwordFile }) => {
      if (user === undefined && passwordFile !== undefined)
        throw new UsageError('--password-file needs --user.');
      const address = parseAddress(server);
      const ca = caFile && (await readInput('The CA file', caFile));
      const password = user && (await readPassword(session.io, 'SMTP password', passwordFile));
      const given = defined({
        port: address?.port,
        events,
        security,
        ca,
        username: user,
        password,
      });
      const created = await session.call('POST /v1/email-notifications', {
        body: { name, server: address?.host ?? server, from, to, ...given },
      });
      const text = `Created e-mail notification ${name}. Try it with \`holdfast email test ${name}\`.`;
      printSaved(session, created, text);
    });
}

function emailTable(io: Io, notifications: readonly EmailReply[]): string {
  if (notifications.length === 0) return 'There are no e-mail notifications.\n';
  return tableOf(io, notifications, (one) => ({
    NAME: one.name,
    TO: one.to.join(', '),
    SERVER: `${formatAddress({ host: one.server, port: one.port })} (${one.security})`,
    EVENTS: selectionText(one.events),
    DELIVERED: one.delivered,
    QUEUED: one.queued,
    LOST: one.failed + one.dropped,
    ERROR: one.lastError ?? '',
  }));
}
