// Imports one VM or several. One that fails does not stop the others.

import { foldName } from '../../model/names.ts';
import { printable } from '../../model/text/printable.ts';
import { ScratchFolder } from '../images/scratch-folder.ts';
import { AlreadyReported, printVmFailure, UsageError } from '../shell/failure.ts';
import { complete, type Examined, examine, type ImportContext, type Imported } from './importer.ts';

export async function importOne(file: string, context: ImportContext): Promise<void> {
  await using scratch = new ScratchFolder(context.tempDir, context);
  const { record, text } = await complete(await examine(file, scratch, context), context);
  context.session.print(record, () => text);
}

/** One after the other, but warm imports side by side, so that their VMs can be shut down together. */
export async function importSeveral(files: readonly string[], given: ImportContext): Promise<void> {
  const { session, stop, isWarm, isDryRun } = given;
  const { io, json, format } = session;
  // Progress bars would overwrite each other.
  const context = isWarm
    ? { ...given, session: { ...session, io: { ...io, errIsTerminal: false } } }
    : given;
  // Each copy listens for signals.
  process.setMaxListeners(process.getMaxListeners() + files.length);
  const records: Imported['record'][] = [];
  const unused: (readonly string[])[] = [];
  /** Keyed by the folded name of the new VM. A dry run has no cluster that would refuse the second. */
  const sources = new Map<string, string>();
  const finish = async (file: string, { source, wanted, plan }: Examined): Promise<void> => {
    const rival = sources.get(foldName(wanted.name));
    if (isDryRun && rival !== undefined)
      throw new UsageError(
        `VM ${wanted.name} would have the same name as that of ${printable(rival)}.`,
        'Import it by itself, with --name.',
      );
    sources.set(foldName(wanted.name), file);
    unused.push(source.unusedMappings);
    if (!json && !isDryRun) io.err(`VM ${wanted.name}:\n`);
    const { record, text } = await complete(
      { source: { ...source, unusedMappings: [] }, wanted, plan },
      context,
    );
    records.push({ ...record, unusedMappings: source.unusedMappings });
    if (!json) io.out(isDryRun ? `---\n${text}` : text);
  };
  const running: Promise<void>[] = [];
  for (const file of files) {
    if (stop.signal.aborted) break;
    const scratch = new ScratchFolder(context.tempDir, context);
    const examined = examine(file, scratch, context);
    const report = (error: unknown): void => {
      if (!stop.signal.aborted) printVmFailure(io, printable(file), error, format);
    };
    const done = examined
      .then((it) => finish(file, it))
      .catch(report)
      .then(() => scratch.remove());
    running.push(done);
    await (isWarm ? examined.catch(() => null) : done);
  }
  await Promise.all(running);
  session.print(records, () => '');
  if (!json) {
    for (const key of unused[0]?.filter((one) => unused.every((keys) => keys.includes(one))) ?? [])
      io.err(`warning: the mapping of ${JSON.stringify(key)} was not used.\n`);
    const done = context.converts && !isDryRun ? 'imported and converted' : 'imported';
    io.err(`${records.length} of ${files.length} VMs ${isDryRun ? 'can be' : 'were'} ${done}.\n`);
  }
  stop.signal.throwIfAborted();
  if (records.length < files.length) throw new AlreadyReported();
}
