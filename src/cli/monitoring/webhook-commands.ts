// `holdfast webhook create|list|test|remove`.

import { readFile } from 'node:fs/promises';
import { Command } from '@commander-js/extra-typings';
import type { WebhookReply } from '../../schema/monitoring/webhooks.ts';
import { plainName } from '../shell/arguments.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { tableOf } from '../shell/tables.ts';
import { showReply, watchOption } from '../shell/watch.ts';
import { printSaved } from '../tables/pending.ts';

export function webhookCommands(session: Session): Command {
  const webhook = new Command('webhook')
    .description('Post chosen events to a URL')
    .examples('holdfast webhook list');

  webhook
    .command('create')
    .description('Create a webhook')
    .argument('<name>', 'name of the webhook: lower-case letters, digits, hyphens', plainName)
    .option('--url <url>', 'the http or https URL')
    .conflicts('urlFile')
    .option('--url-file <file>', 'read the URL from a file, to keep it off the command line')
    .requiredOption(
      '--events <types>',
      "event types or groups, separated by commas: host.failed, 'failover.*', '*'",
    )
    .note('Each host posts its own events. The URL is never shown again.')
    .examples("holdfast webhook create chat --url-file chat.url --events 'host.failed,failover.*'")
    .action(async (name, options) => {
      const url = options.url ?? (await readUrl(options.urlFile));
      const events = options.events.split(',').map((one) => one.trim());
      const created = await session.call('POST /v1/webhooks', { body: { name, url, events } });
      const text = `Created webhook ${name}. Try it with \`holdfast webhook test ${name}\`.`;
      printSaved(session, created, text);
    });

  webhook
    .command('list')
    .description('List the webhooks, with the deliveries of the answering host')
    .examples('holdfast webhook list')
    .addOption(watchOption())
    .action(({ watch }) => showReply(session, { watch, text: webhookTable }, 'GET /v1/webhooks'));

  webhook
    .command('test')
    .description('Post a test message to a webhook')
    .argument('<name>', 'name of the webhook')
    .examples('holdfast webhook test chat')
    .action(async (name) => {
      const result = await session.during(
        'posting',
        (await session.client()).call('POST /v1/webhooks/:webhook/test', { webhook: name }),
      );
      session.print(result, ({ from, error }) =>
        error === null
          ? `${from} delivered a test message to webhook ${name}.\n`
          : `${from} cannot deliver to webhook ${name}: ${error}.\n`,
      );
      if (!result.delivered) throw new AlreadyReported();
    });

  webhook
    .command('remove')
    .description('Remove a webhook')
    .argument('<name>', 'name of the webhook')
    .examples('holdfast webhook remove chat')
    .action(async (name) => {
      const removal = await session.call('DELETE /v1/webhooks/:webhook', { webhook: name });
      printSaved(session, { removed: name, ...removal }, `Removed webhook ${name}.`);
    });
  return webhook;
}

async function readUrl(file: string | undefined): Promise<string> {
  if (file === undefined) throw new UsageError('Give the URL with --url or --url-file.');
  const text = await readFile(file, 'utf8').catch(({ code }: NodeJS.ErrnoException) => {
    throw new UsageError(`Cannot read ${file} (${code}).`);
  });
  return text.trim();
}

function webhookTable(io: Io, webhooks: readonly WebhookReply[]): string {
  if (webhooks.length === 0) return 'There are no webhooks.\n';
  return tableOf(io, webhooks, (one) => ({
    NAME: one.name,
    ORIGIN: one.origin,
    EVENTS: one.events.join(','),
    DELIVERED: one.delivered,
    QUEUED: one.queued,
    LOST: one.failed + one.dropped,
    ERROR: one.lastError ?? '',
  }));
}
