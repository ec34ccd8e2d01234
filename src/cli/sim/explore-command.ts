// `holdfast sim explore`: randomised fault injection. Simulates one cluster per seed, on all CPUs. A run that violates
// an invariant is shrunk and saved as a scenario file.

import { mkdir, writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import type { Command } from '@commander-js/extra-typings';
import { inOwnTurn, settlePromises } from '../../platform/promises.ts';
import { stepText } from '../../scenario/steps/steps.ts';
import { faultPointText } from '../../simulator/explore/fault-points/actions.ts';
import { wholeNumber } from '../shell/arguments.ts';
import { AlreadyReported, UsageError } from '../shell/failure.ts';
import { recordText } from '../shell/formats.ts';
import type { Session } from '../shell/session.ts';
import { eraseLine, redraw } from '../shell/status-line.ts';
import { coverageLines } from './explore-coverage.ts';
import { explorePool, type PoolOptions, type PoolResult, type Progress } from './explore-pool.ts';
import {
  type Finding,
  findingOf,
  type PlanKind,
  planFor,
  replayCommand,
  runSeed,
  type Seed,
} from './explore-seed.ts';

const maxSeed = 2 ** 53 - 1;
/** More runs hardly make a finding any smaller. */
const shrinkRuns = 300;
const progressEachMs = 10_000;

export function addExplore(sim: Command, session: Session): void {
  sim
    .command('explore')
    .description('Simulate clusters under random faults and search for invariant violations')
    .option('--seeds <number>', 'Number of seeds to run', wholeNumber(1, maxSeed), 1000)
    .option('--from <seed>', 'First seed', wholeNumber(0, maxSeed), 1)
    .option('--seed <seed>', 'Replay only this seed and print its trace', wholeNumber(0, maxSeed))
    .option(
      '--beyond-policy',
      'Inject more faults than the storage policy tolerates, in the middle of repairs',
    )
    .option('--daemon-faults', 'Crash and stall daemons that have keepers, with second faults')
    .option(
      '--outages',
      'Only seeds in which users work while a host is away (default: every third)',
    )
    .option('--no-outages', 'None of those seeds')
    .option(
      '--differential',
      'Run seeds with outages also without partial replicas and the retreat of votes, and compare',
    )
    .option('--minutes <number>', 'Stop after this many minutes', wholeNumber(1, 60 * 24 * 365))
    .option(
      '--jobs <number>',
      'Seeds to run in parallel (default: one per CPU)',
      wholeNumber(1, 1024),
    )
    .option('--stop-after <number>', 'Stop after this many failing seeds', wholeNumber(1, 1000), 5)
    .option(
      '--stuck-after <seconds>',
      'Report a seed that makes no progress for this long as an endless loop',
      wholeNumber(1, 86_400),
      60,
    )
    .option('--out <dir>', 'Directory in which failures are saved as scenario files', 'explored')
    .option(
      '--no-recovery',
      'Check invariants only, not that the cluster recovers after the faults',
    )
    .option('--no-shrink', 'Do not minimise failures or save them as scenario files')
    .option('--json', 'Print the result as one line of JSON')
    .examples(
      'holdfast sim explore --seeds 200',
      '# Replay one seed with its trace',
      'holdfast sim explore --seed 42',
    )
    .action(async (options) => {
      const json = session.json || options.json === true;
      const { seed } = options;
      const kind = planKindOf(options);
      if (seed !== undefined) {
        if (!(await replay(session, { seed, kind }, json))) throw new AlreadyReported();
        return;
      }
      const { from, seeds } = options;
      if (from + seeds > maxSeed)
        throw new UsageError(`--from plus --seeds exceeds the largest seed, ${maxSeed}.`);
      const result = await run(session, {
        from,
        seeds,
        kind,
        json,
        jobs: Math.min(options.jobs ?? availableParallelism(), seeds),
        minutes: options.minutes ?? Number.POSITIVE_INFINITY,
        stopAfter: options.stopAfter,
        stuckAfterSeconds: options.stuckAfter,
        skipsRecovery: !options.recovery,
        out: options.shrink ? options.out : null,
      });
      if (result.found > 0) throw new AlreadyReported();
    });
}

interface KindOptions {
  readonly beyondPolicy?: true;
  readonly daemonFaults?: true;
  readonly differential?: true;
  readonly outages?: boolean;
}

function planKindOf(options: KindOptions): PlanKind {
  const given: [PlanKind, boolean | undefined][] = [
    ['beyond-policy', options.beyondPolicy],
    ['daemon-faults', options.daemonFaults],
    ['differential', options.differential],
    [options.outages ? 'outages' : 'no-outages', options.outages !== undefined],
  ];
  const [kind = 'usual', other] = given.flatMap(([name, isGiven]) => (isGiven ? name : []));
  if (other !== undefined) throw new UsageError(`--${kind} and --${other} exclude each other.`);
  return kind;
}

async function replay({ io, format }: Session, asked: Seed, json: boolean): Promise<boolean> {
  const { seed, kind } = asked;
  const plan = planFor(asked);
  const say = (line: string) => io.out(`${line}\n`);
  if (!json) {
    const { cluster, vms } = plan.scenario;
    const places = vms.map((vm) => `${vm.name} on ${vm.components?.join(' ')}`).join(', ');
    say(`seed ${seed}: ${cluster.hosts.length} hosts, ${cluster.networks} networks; ${places}`);
    for (const faultPoint of plan.faultPoints) say(`fault point: ${faultPointText(faultPoint)}`);
  }
  const settle = settlePromises();
  const result = await inOwnTurn(() => runSeed(kind, plan, settle, json ? null : say));
  const found = findingOf(result);
  if (json) {
    const faults = result.done.map(({ atMs, step, struckAt }) => ({
      atMs,
      text: stepText(step),
      struckAt,
    }));
    const { events, simulatedMs } = result;
    io.out(recordText(format, { ok: found === null, seed, events, simulatedMs, faults, found }));
  } else {
    say('');
    for (const { atMs, invariant, text } of result.violations) {
      say(`${(atMs / 1000).toFixed(3)}s ${io.style('red', invariant)}: ${text}`);
    }
    for (const { atMs, check, text } of result.shortfalls)
      say(`${(atMs / 1000).toFixed(3)}s ${io.style('red', check)}: ${text}`);
    for (const problem of result.livenessProblems)
      say(`${io.style('red', 'at the end')}: ${problem}`);
    const faults = `${result.done.length} faults, ${result.events} events`;
    say(
      `seed ${seed}: ${found === null ? io.style('green', 'ok') : io.style('red', 'failed')} (${faults})`,
    );
  }
  return found === null;
}

interface RunOptions
  extends Pick<
    PoolOptions,
    'from' | 'seeds' | 'kind' | 'jobs' | 'stopAfter' | 'stuckAfterSeconds' | 'skipsRecovery'
  > {
  readonly minutes: number;
  /** Folder for the shrunk findings; null if they are not to be shrunk. */
  readonly out: string | null;
  readonly json: boolean;
}

async function run(session: Session, options: RunOptions): Promise<PoolResult> {
  const { io } = session;
  const startMs = performance.now();
  const seconds = () => (performance.now() - startMs) / 1000;
  const isLine = io.errIsTerminal && !options.json;
  let saidMs = startMs;
  const onProgress = (progress: Progress): void => {
    const now = performance.now();
    if (now - saidMs < (isLine ? 200 : progressEachMs)) return;
    saidMs = now;
    const text = progressText(progress, options.seeds, seconds());
    if (isLine) redraw(session, text);
    else io.err(`${text}\n`);
  };
  const onFound = (finding: Finding): void => {
    eraseLine(session);
    io.err(`${findingText(finding)}\n`);
  };
  const result = await explorePool({
    ...options,
    untilMs: startMs + options.minutes * 60_000,
    closed: io.closed,
    shrinkRuns: options.out === null ? 0 : shrinkRuns,
    onProgress,
    onFound,
  });
  eraseLine(session);
  const files = options.out === null ? new Map() : await writeFound(options.out, result);
  report(session, options, result, files, seconds());
  return result;
}

/** Writes the shrunk findings; returns the file of each by its seed. */
async function writeFound(folder: string, { shrunk }: PoolResult): Promise<Map<number, string>> {
  const files = new Map<number, string>();
  if (shrunk.size > 0) await mkdir(folder, { recursive: true });
  for (const [seed, { text }] of shrunk) {
    const file = join(folder, `seed-${seed}.yaml`);
    await writeFile(file, text);
    files.set(seed, file);
  }
  return files;
}

function report(
  { io, format }: Session,
  options: RunOptions,
  result: PoolResult,
  files: ReadonlyMap<number, string>,
  seconds: number,
): void {
  const { seeds, simulatedMs, events, faults, midCopy, coverage, findings, shrunk } = result;
  const { kind } = options;
  const beyondPolicy = kind === 'beyond-policy';
  const found = findings.map((finding) => ({
    ...finding,
    replay: replayCommand({ seed: finding.seed, kind }),
    file: files.get(finding.seed) ?? null,
    shrunkFaults: shrunk.get(finding.seed)?.faults ?? null,
    fileReplays: shrunk.get(finding.seed)?.replays ?? null,
  }));
  if (options.json) {
    const sum = { ok: found.length === 0, from: options.from, seeds, events, faults };
    const time = { simulatedHours: simulatedMs / 3_600_000, wallMs: Math.round(seconds * 1000) };
    const reached = { ...(beyondPolicy && { midCopy }), ...coverage };
    io.out(recordText(format, { ...sum, ...time, ...reached, found }));
    return;
  }
  for (const one of found) {
    io.out(`${io.style('red', one.invariant)}: seed ${one.seed}\n  ${one.text}\n`);
    io.out(`  replay: ${one.replay}\n`);
    if (one.file === null) continue;
    const needs =
      one.fileReplays === true ? '' : ' (the file alone does not reproduce it; see its header)';
    io.out(`  shrunk to ${one.shrunkFaults} faults: ${one.file}${needs}\n`);
  }
  const hits = Object.entries(midCopy).map(([copy, count]) => `${copy} ${count}`);
  if (beyondPolicy) io.out(`faults in the middle of a copy: ${hits.join(', ')}\n`);
  for (const line of coverageLines(coverage, kind)) io.out(`${line}\n`);
  const verdict = found.length === 0 ? io.style('green', 'nothing found') : `${found.length} found`;
  io.out(`${verdict}: ${progressText(result, options.seeds, seconds)}\n`);
}

function findingText({ seed, invariant, text }: Finding): string {
  return `seed ${seed}: ${invariant}: ${text}`;
}

function progressText(progress: Progress, of: number, seconds: number): string {
  const perSecond = progress.seeds / Math.max(seconds, 0.001);
  const hours = progress.simulatedMs / 3_600_000;
  return (
    `${progress.seeds} of ${of} seeds, ${perSecond.toFixed(1)} seeds/s, ` +
    `${hours.toFixed(1)} simulated cluster-hours, ${progress.faults} faults, ${progress.found} found`
  );
}
