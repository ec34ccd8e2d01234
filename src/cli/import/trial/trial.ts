// The trial of one VM, up to its outcome. Its copy lives for as long as this process keeps the request open.

import { basename, join } from 'node:path';
import { tryImport } from '../../../api/client/import.ts';
import { printable } from '../../../model/text/printable.ts';
import type { TrialNews, TrialOptions, TrialOutcome } from '../../../schema/import/trial.ts';
import { replaceFile } from '../../console/screenshot.ts';
import { planWriter } from '../../images/import.ts';
import { ScratchFolder } from '../../images/scratch-folder.ts';
import { UsageError } from '../../shell/failure.ts';
import { type Examined, examine, type ImportContext } from '../importer.ts';
import type { ForeignSource } from '../source.ts';
import { omissionLines } from '../vm-file-text.ts';

export interface TrialRecord extends TrialOutcome, Pick<ForeignSource, 'format' | 'omissions'> {
  /** How the disks were read: `still` if no guest was found to be using them. */
  readonly read: 'still' | 'snapshot' | 'live';
  /** The path of a PNG file. */
  readonly screenshot: string | null;
}

export interface Trial {
  readonly record: TrialRecord;
  /** Resolves when the host has ended the trial. */
  readonly ended: Promise<void>;
}

export interface TrialOrder {
  /** The host that runs it. */
  readonly socket: string;
  readonly options: TrialOptions;
  readonly screenshots: string;
  /** Ends it, and removes the copy. */
  readonly signal: AbortSignal;
}

export async function tryOne(
  file: string,
  order: TrialOrder,
  context: ImportContext,
): Promise<Trial> {
  await using scratch = new ScratchFolder(context.tempDir, context);
  const examined = await examine(file, scratch, context);
  await using _downloads = examined.plan.scratch;
  return await run(examined, order, context);
}

async function run(
  { source, plan }: Examined,
  { socket, options, screenshots, signal }: TrialOrder,
  { session }: ImportContext,
): Promise<Trial> {
  const { format, omissions, running } = source;
  assertCopied(source);
  for (const line of [...omissionLines(source), ...readingLines(source)]) session.tell(line);
  const outcome = Promise.withResolvers<Extract<TrialNews, { tried: unknown }>>();
  const onNews = (news: TrialNews): void => {
    if ('tried' in news) outcome.resolve(news);
    else if ('progress' in news) session.tell(`${printable(news.progress)} ...`);
  };
  const body = { ...plan.body, trial: options };
  const whole = tryImport(socket, { body, onNews }, planWriter(session, plan), signal);
  whole.catch(outcome.reject);
  const { tried, png } = await outcome.promise;
  const ended = whole
    .catch(() => ({ removed: false }))
    .then(({ removed }) => {
      if (!removed)
        session.tell(`warning: the hosts will remove ${tried.copy} as soon as they can.`);
    });
  const { screenshot, note } = await saved(png, join(screenshots, `${basename(tried.copy)}.png`));
  const notes = [...tried.notes, note];
  const read = running?.read ?? 'still';
  return { record: { ...tried, notes, screenshot, read, format, omissions }, ended };
}

function assertCopied({ vm }: ForeignSource): void {
  const image = vm.disks.find((disk) => disk.image !== undefined)?.image;
  if (image === undefined) return;
  throw new UsageError(
    `A trial cannot use the RBD image ${image} in place: its guest would write to the original's disk.`,
    'Save a snapshot of the image with `rbd export`, and name that file: `--map-disk DISK=FILE`.',
  );
}

function readingLines({ running, vm }: ForeignSource): string[] {
  if (running === undefined) return [];
  const disks = printable(running.disks.join(', '));
  return [
    running.read === 'snapshot'
      ? `VM ${vm.name} is running. The copy gets ${disks} as of its newest snapshot.`
      : `warning: VM ${vm.name} is running, and may write to ${disks} during the copy. That does the VM no harm, but the copy can be inconsistent, and fail where a real import would work.`,
  ];
}

async function saved(
  png: string | null,
  file: string,
): Promise<{ screenshot: string | null; note: string }> {
  if (png === null) return { screenshot: null, note: 'There is no picture of its screen' };
  return replaceFile(file, Buffer.from(png, 'base64')).then(
    () => ({ screenshot: file, note: `Its screen is in ${file}` }),
    (error: Error) => ({ screenshot: null, note: error.message }),
  );
}
