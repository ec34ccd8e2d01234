// `vm import --file`: checks the VMs of a wave, and then tries or imports a few at a time. It keeps no state of its own,
// so any machine can run it again. One VM that fails does not stop the others.

import { setMaxListeners } from 'node:events';
import { mapInPool } from '../../../model/primitives/pool.ts';
import { Semaphore } from '../../../model/primitives/semaphore.ts';
import { namesText } from '../../../model/text/names-text.ts';
import { printable } from '../../../model/text/printable.ts';
import type { ErrorReply } from '../../../schema/common.ts';
import { problemText } from '../../../yaml/problems.ts';
import { AlreadyReported, describeError, UsageError } from '../../shell/failure.ts';
import type { Session } from '../../shell/session.ts';
import { defined } from '../../shell/settings.ts';
import type { ImportContext } from '../importer.ts';
import { kindOf } from '../inputs.ts';
import type { TrialFlags } from '../trial/options.ts';
import { assertKnownNames, settleClaims, unusedMappings } from './file-checks.ts';
import { allWaves, type MoveEntry, type MoveFile, type MoveOptions } from './move-file.ts';
import { waveProgress } from './progress.ts';
import { isGood, printReport, resultText } from './report.ts';
import { VmMove } from './vm-move.ts';

const defaultParallel = 4;

export interface WaveFlags extends TrialFlags {
  readonly file: string;
  readonly wave?: readonly string[];
  readonly parallel?: number;
  readonly dryRun?: true;
}

/** The part of the file that the command is about. */
export function chooseWaves(file: MoveFile, { wave, dryRun }: WaveFlags): MoveFile {
  const known = [...new Set(file.vms.map((it) => it.wave))];
  const hint = `It has ${namesText(known, 30)}. Name one with --wave, or give --wave ${allWaves}.`;
  if (wave === undefined && known.length > 1 && dryRun !== true)
    throw new UsageError('The file has several waves.', hint);
  const unknown = wave?.find((it) => it !== allWaves && !known.includes(it));
  if (unknown !== undefined)
    throw new UsageError(`The file has no wave ${printable(unknown)}.`, hint);
  if (wave === undefined || wave.includes(allWaves)) return file;
  return { ...file, vms: file.vms.filter((it) => wave.includes(it.wave)) };
}

export async function moveWave(
  file: MoveFile,
  flags: WaveFlags,
  context: ImportContext,
): Promise<void> {
  const { session, stop, isDryRun } = context;
  const { parallel = defaultParallel } = flags;
  // Each copy and each conversion listens for signals.
  setMaxListeners(0, stop.signal, process);
  if (!isDryRun) await assertKnownNames(flags.file, file, context);
  const moves = file.vms.map((it) => new VmMove(it, contextOf(it, file.defaults, flags, context)));
  const survey = {
    vms: isDryRun ? [] : await (await session.client()).vms(),
    locations: file.locations,
  };
  const checks = mapInPool(moves, parallel, async (move) => {
    if (stop.signal.aborted) move.end('stopped');
    else await move.check(survey).catch((error: unknown) => move.fail(error));
  });
  // Not a line that is redrawn, because a datastore may ask for a password.
  session.tell(`Checking ${moves.length === 1 ? 'one VM' : `${moves.length} VMs`} ...`);
  await checks;
  settleClaims(moves);
  // The VMs that are imported already are not examined again.
  const isWhole =
    moves.length === file.locations.size && (isDryRun || moves.every((it) => it.mappings !== null));
  const warnings = isWhole ? unusedMappings(flags.file, file, moves) : [];
  for (const warning of warnings) session.tell(`warning: ${warning}`);
  const open = moves.filter(({ outcome }) => outcome === null);
  for (const { line, error } of open.length > 0 ? moves.flatMap((it) => it.outcome ?? []) : [])
    if (error)
      session.tell(`error: ${problemText(flags.file, { line, key: '', message: error.message })}`);
  await runWave(open, flags, context);
  const outcomes = moves.flatMap(({ outcome }) => outcome ?? []);
  printReport(session, { vms: outcomes, warnings }, !isDryRun && flags.try !== true);
  stop.signal.throwIfAborted();
  if (!outcomes.every(isGood)) throw new AlreadyReported();
}

/** The keys of the VM come first, then the options of the command, and then the file's defaults. */
function contextOf(
  entry: MoveEntry,
  defaults: MoveOptions,
  flags: WaveFlags,
  given: ImportContext,
): ImportContext {
  const { options, settings } = given;
  const sourceKeys = ({ storage, diskBus, nicModel }: MoveOptions) =>
    defined({ storage, diskBus, nicModel });
  const settingKeys = ({ policy, project, cpuModel, check }: MoveOptions) =>
    defined({ policy, project, cpuModel, checks: flags.try && check });
  const isWarm = entry.warm ?? (given.isWarm || defaults.warm === true);
  return {
    ...given,
    options: {
      ...sourceKeys(defaults),
      ...options,
      ...sourceKeys(entry),
      ...defined({ name: entry.name, vm: entry.vm, isTrial: flags.try }),
      networks: { ...defaults.networks, ...options.networks, ...entry.networks },
      disks: { ...defaults.mapDisk, ...options.disks, ...entry.mapDisk },
      devices: { ...defaults.mapDevice, ...options.devices, ...entry.mapDevice },
      backingFolders: [
        defaults.allowBacking ?? [],
        options.backingFolders,
        entry.allowBacking ?? [],
      ].flat(),
      mayRun: flags.dryRun === true && flags.wave === undefined,
    },
    settings: {
      ...settingKeys(defaults),
      ...settings,
      ...settingKeys(defined({ check: flags.check })),
      ...settingKeys(entry),
      ...defined({ uuid: entry.uuid }),
    },
    isWarm: isWarm && flags.try !== true && kindOf(entry.source) === 'vmx',
    converts: entry.convert ?? (given.converts || defaults.convert === true),
    staticIp: entry.staticIp,
  };
}

async function runWave(
  moves: readonly VmMove[],
  flags: WaveFlags,
  { session: shell, stop }: ImportContext,
): Promise<void> {
  const { parallel = defaultParallel } = flags;
  const turns = new Semaphore(parallel);
  const shares = moves.map(({ share }) => share);
  using progress = waveProgress(shell, shares);
  /** Set if the cluster does not answer, or the login has ended. Every further VM would only wait, and fail. */
  let cutOff: ErrorReply | null = null;
  await Promise.all(moves.map(see));

  async function see(move: VmMove): Promise<void> {
    while (move.outcome === null) {
      // A warm import that waits for its shutdown gives up its turn. Its guest will be down, so it does not queue again.
      const waits = Promise.withResolvers<void>();
      let work = Promise.resolve();
      await turns.run(() => {
        work = attempt(move, waits.resolve);
        return Promise.race([work, waits.promise]);
      });
      await work;
    }
    if (move.outcome.result !== 'stopped') say(move, resultText(move.outcome.result));
  }

  async function attempt(move: VmMove, waits: () => void): Promise<void> {
    if (stop.signal.aborted || cutOff) return move.end('stopped', { error: cutOff });
    const session: Session = {
      ...shell,
      io: { ...shell.io, errIsTerminal: false, err: (text) => progress.write(text) },
      tell() {},
      during: (_, work) => work,
      copies: { copied: (...report) => move.share.copied(...report), waits },
    };
    const attempts = {
      isQueued: () => turns.pending > parallel,
      say: (text: string) => say(move, text),
    };
    try {
      await (flags.try ? move.try(flags, session) : move.import(attempts, session));
    } catch (error) {
      move.fail(error);
      if (stop.signal.aborted) return;
      await shell.call('GET /v1/hosts').catch((why: unknown) => (cutOff = describeError(why)));
    }
  }

  function say({ name }: VmMove, text: string): void {
    if (!shell.json) progress.write(`${printable(`${name}: ${text}`)}\n`);
  }
}
