// Runs the test suites: set-up, static checks and tests. A failed step stops only the steps that need it. The last line
// is the total, `N passed, N failed`, in which a step without a test runner counts as one test.
//
// Usage: test.ts test | rest | check | lint [FILTER...]
//
//   test   The first tier (tiers/table.ts): the static checks, the core, and a real failover.
//   rest   All other tests of CI.
//   check  The static checks, and the first tier's tests on virtual time. It needs no Debian package, and no root.
//   lint   The static checks alone.
//
// With filters, only the test files whose path contains one of them run, and no static check does.
//
// After the set-up, steps run in two lanes side by side. One has the tests on real time, never more than two files at once,
// so that they do not starve each other. The other runs at a low priority, and takes the CPU time that those leave.

import { spawn } from 'node:child_process';
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { resolve as absolute, dirname } from 'node:path';
import { createInterface } from 'node:readline';
import { makeCgroup, removeCgroup, usedCpuSeconds } from './cgroup.mjs';
import { withoutCpuTimes } from './cpu-times.ts';
import { fileEnded, testFailed } from './progress.ts';
import { filesOf, logFolder, type Project, projectOf } from './tiers/files.ts';

const MINUTE_MS = 60_000;
const node = process.execPath;
const exploreTest = 'test/e2e/explore.test.ts';
const [suiteName = 'test', ...filters] = process.argv.slice(2);

interface Step {
  readonly name: string;
  /** `tests` end with a count of their own. */
  readonly kind: 'set-up' | 'check' | 'tests';
  readonly command: readonly string[];
  /** Names of the set-up steps that must have succeeded. */
  readonly needs: readonly string[];
  readonly fileCount?: number;
  readonly isLowPriority?: boolean;
}

interface Outcome {
  readonly ok: boolean;
  readonly output: string;
}

function setUp(name: string, target: string, needs: string[] = []): Step {
  const command = ['make', '--no-print-directory', '--silent', target];
  return { name, kind: 'set-up', command, needs };
}

function check(name: string, ...command: string[]): Step {
  return { name, kind: 'check', command, needs: [] };
}

const tierFiles = filesOf(suiteName === 'rest' ? 'rest' : 'test').filter(
  (file) => filters.length === 0 || filters.some((filter) => file.includes(filter)),
);

function tests(name: string, project: Project, needs: string[], among = tierFiles): Step {
  const vitest = [node, 'node_modules/vitest/vitest.mjs', 'run', '--project', project];
  const workers = project === 'virtual' ? ['--maxWorkers=100%'] : [];
  const files = among.filter((file) => projectOf(file) === project);
  const command = [node, 'scripts/sandbox.mjs', ...vitest, ...workers, ...files];
  return { name, kind: 'tests', command, needs, fileCount: files.length };
}

const tool = (name: string, program: string, ...args: string[]) =>
  check(name, node, `node_modules/${program}`, ...args);
const lowPriority = (step: Step): Step => ({ ...step, isLowPriority: true });

const cruiser = 'dependency-cruiser/bin/dependency-cruiser.mjs';
/** Each further one would work out the shared types again. */
const oneChecker = ['--checkers', '1'];
const staticChecks = [
  // Where the packages are installed already, nothing else notices a lock file that `npm ci` refuses.
  check('lock file', 'scripts/check-lock-file.sh'),
  tool('format', '@biomejs/biome/bin/biome', 'ci', '--colors=off', '--reporter=summary', '.'),
  check('lint', 'env', 'GOMAXPROCS=1', node, 'node_modules/oxlint/bin/oxlint', '--format=unix'),
  tool('types', 'typescript/bin/tsc', '-p', 'tsconfig.check.json', ...oneChecker),
  tool('types of the web UI', 'typescript/bin/tsc', '-p', 'web', ...oneChecker),
  // The web UI's rules include the others.
  tool(
    'import rules',
    cruiser,
    '--config',
    'web/.dependency-cruiser.mjs',
    'src',
    'test',
    'web/src',
  ),
  check('folder cycles', node, 'scripts/folder-cycles.ts'),
  tool('unused code', 'knip/bin/knip.js', '--no-progress', '--no-config-hints'),
  check('planted bugs apply', node, 'scripts/planted-bugs.ts', '--check'),
];

const building = [
  setUp('Debian packages', 'packages-quick'),
  [
    setUp('guest image', 'guest', ['Debian packages']),
    setUp('build', 'build', ['Debian packages']),
  ],
];
const morePackages = setUp('further Debian packages', 'packages-test');
const built = ['build', 'guest image', morePackages.name];
const notExploring = tierFiles.filter((file) => file !== exploreTest);
const exploring = tierFiles.filter((file) => file === exploreTest);
const onRealTime = [
  tests('end-to-end tests', 'e2e', built, notExploring),
  tests('unit tests on the machine', 'machine*', built),
];
const virtualTests = tests('unit tests on virtual time', 'virtual', []);
const computing = [tests('fault exploration', 'e2e', ['build'], exploring), virtualTests];

const suites: Record<string, { first: (Step | Step[])[]; lanes: Step[][] }> = {
  test: { first: building, lanes: [onRealTime, [...staticChecks, ...computing].map(lowPriority)] },
  rest: { first: building, lanes: [[morePackages, ...onRealTime], computing.map(lowPriority)] },
  check: { first: [], lanes: [staticChecks, [virtualTests]] },
  lint: { first: [], lanes: [staticChecks.slice(0, 3), staticChecks.slice(3)] },
};

const running = new Set<{ readonly stop: () => void; readonly progress: () => string }>();
let isInterrupted = false;
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(signal, () => {
    isInterrupted = true;
    for (const { stop } of running) stop();
  });
}
// Ctrl-C also ends the reader of a pipe. The steps must still be waited for, while they clean up.
process.stdout.on('error', () => undefined);

function run({ name, kind, command, fileCount, isLowPriority }: Step): Promise<Outcome> {
  // At the lowest priority a worker can miss the 60 s that Vitest gives it to start.
  const [program = '', ...args] = isLowPriority ? ['nice', '-n', '10', ...command] : command;
  // The sandbox ends the processes of tests. They stay in this session, because Linux's autogroup scheduling applies
  // `nice` only within one. Any other step gets a process group, so that one signal reaches all of it.
  const detached = kind !== 'tests';
  const env = {
    ...process.env,
    NO_COLOR: '1',
    // The tests start hundreds of processes that load the same code.
    NODE_COMPILE_CACHE: absolute('build/compile-cache'),
    // The compiler and the linter's type checker are Go programs. This trades memory for less garbage collection.
    GOGC: '400',
    REPORTER: 'progress',
    // Node reads these at each start, which can take a tenth of a second. Among the tests, only npm needs them.
    ...(kind === 'tests' && {
      NODE_EXTRA_CA_CERTS: undefined,
      HOLDFAST_TEST_NPM_CA_CERTS: process.env['NODE_EXTRA_CA_CERTS'],
    }),
  };
  const child = spawn(program, args, { detached, env, stdio: ['ignore', 'pipe', 'pipe'] });
  const stop = () => {
    const { pid } = child;
    try {
      if (pid !== undefined) process.kill(detached ? -pid : pid, 'SIGTERM');
    } catch {
      // It has exited meanwhile.
    }
  };
  let endedFiles = 0;
  const progress = (): string =>
    fileCount === undefined ? name : `${name}, ${endedFiles} of ${fileCount} files`;
  const handle = { stop, progress };
  running.add(handle);
  const log = `${logFolder}/${suiteName}-${name.replaceAll(' ', '-')}.log`;
  writeFileSync(log, '');
  let output = '';
  // The limit ends an endless loop. It counts from the last output, because a starved step is slow but goes on.
  const silentMinutes = kind === 'tests' ? 40 : 15;
  const limit = setTimeout(() => {
    collect(`stopped after ${silentMinutes} minutes without output`);
    stop();
  }, silentMinutes * MINUTE_MS);
  const collect = (line: string) => {
    limit.refresh();
    appendFileSync(log, `${line}\n`);
    if (line.includes(fileEnded)) endedFiles += 1;
    else if (line.startsWith(testFailed)) console.log(`FAIL  ${line.slice(testFailed.length)}`);
    else output += `${line}\n`;
  };
  for (const input of [child.stdout, child.stderr]) createInterface({ input }).on('line', collect);
  child.on('error', (error) => collect(error.message));
  return new Promise((resolve) => {
    child.on('close', (code) => {
      clearTimeout(limit);
      running.delete(handle);
      resolve({ ok: code === 0, output });
    });
  });
}

/** Reads a test runner's closing line. A run that crashed or found no tests counts as one failure. */
function countTests({ ok, output }: Outcome) {
  const lines = [...output.matchAll(/^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/gm)];
  const [, passed = 0, failed = 0, skipped = 0] = (lines.at(-1) ?? []).map((n) => Number(n ?? 0));
  const isBroken = failed === 0 && (!ok || passed === 0);
  return { passed, failed: isBroken ? 1 : failed, skipped };
}

const total = { passed: 0, failed: 0, skipped: 0 };
/** The number of failures of each failed step, by name. */
const failures = new Map<string, number>();
/** The test runners' headings of failed tests. They are repeated at the end, where a shortened log still has them. */
const failedTests = new Set<string>();

async function perform(step: Step): Promise<void> {
  const { name, kind, needs, fileCount } = step;
  if (fileCount === 0 || (kind === 'check' && filters.length > 0)) return;
  const missing = needs.filter((need) => failures.has(need));
  if (missing.length > 0) {
    total.failed += 1;
    failures.set(name, 1);
    console.log(`FAIL  ${name}: not run, it needs ${missing.join(', ')}`);
    return;
  }
  const startMs = performance.now();
  const result = await run(step);
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
  if (isInterrupted) return;
  const { passed, failed, skipped } =
    kind === 'tests'
      ? countTests(result)
      : { passed: Number(result.ok), failed: Number(!result.ok), skipped: 0 };
  total.passed += passed;
  total.failed += failed;
  total.skipped += skipped;
  if (failed > 0) failures.set(name, failed);
  for (const [heading] of result.output.matchAll(/^ FAIL .*/gm)) failedTests.add(heading.trim());
  if (failed > 0) console.log(`----  ${name}\n${withoutCpuTimes(result.output).trim()}`);
  const count = kind === 'tests' ? `${passed + failed} tests, ` : '';
  console.log(`${failed > 0 ? 'FAIL' : 'ok  '}  ${name} (${count}${seconds} s)`);
}

/** The steps of an inner list run side by side. */
async function inOrder(steps: (Step | Step[])[]): Promise<void> {
  for (const step of steps) if (!isInterrupted) await Promise.all([step].flat().map(perform));
}

/** Moves this process into a cgroup of its own until it exits, if it may. */
function enterCgroup(): string | null {
  const cgroup = makeCgroup(`holdfast-test-${process.pid}`);
  if (cgroup === null) return null;
  const enter = (path: string): boolean => {
    try {
      writeFileSync(`${path}/cgroup.procs`, String(process.pid));
      return true;
    } catch {
      return false;
    }
  };
  process.on('exit', () => {
    enter(dirname(cgroup));
    removeCgroup(cgroup);
  });
  return enter(cgroup) ? cgroup : null;
}

function elapsed(): string {
  const seconds = Math.round(process.uptime());
  return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
}

const suite = suites[suiteName];
if (suite === undefined) {
  console.error(`usage: scripts/test.ts [${Object.keys(suites).join(' | ')}]`);
  process.exit(2);
}
if (filters.length > 0 && !suite.lanes.flat().some(({ fileCount }) => fileCount)) {
  console.error(
    `No test file of this tier matches ${filters.join(' ')}. \`make test-unit\` and \`make test-e2e\` have all tiers.`,
  );
  process.exit(2);
}
if (suite.first.length > 0 && process.getuid?.() !== 0) {
  console.log(
    'Without root, the tests that need network namespaces will fail. `make check` needs no root.',
  );
}
mkdirSync(logFolder, { recursive: true });
const cgroup = enterCgroup();
console.log(`The output of each step goes to ${logFolder}/.`);
setInterval(() => {
  console.log(`      ${elapsed()}: ${[...running].map(({ progress }) => progress()).join('; ')}`);
}, MINUTE_MS / 2).unref();
await inOrder(suite.first);
await Promise.all(suite.lanes.map(inOrder));

if (isInterrupted) {
  total.failed += 1;
  console.log('\ninterrupted');
}
if (failedTests.size > 0) console.log(`\n${[...failedTests].slice(0, 20).join('\n')}`);
if (failures.size > 0) {
  console.log(`\nfailed: ${[...failures].map(([name, count]) => `${name} (${count})`).join('; ')}`);
}
const skipped = total.skipped > 0 ? `, ${total.skipped} skipped` : '';
process.exitCode = total.failed > 0 ? 1 : 0;
const cpu = `${cgroup === null ? 'at least ' : ''}${usedCpuSeconds(cgroup).toFixed(0)} CPU seconds`;
console.log(`\ntime: ${elapsed()}, ${cpu}`);
console.log(`total: ${total.passed} passed, ${total.failed} failed${skipped}`);
