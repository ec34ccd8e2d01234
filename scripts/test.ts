// Runs the test suites: set-up, static checks and tests. A failed step stops only the steps that need it. The last line
// is the total, `N passed, N failed`, in which a step without a test runner counts as one test.
//
// Usage: make test | check | lint
//
//   test   The whole suite, except for the tests that need the Debian image (`make test-debian`) and slow ones
//          that a quicker test covers (see covered-tests.ts).
//   check  The static checks and the tests on virtual time. It leaves to `test` the slowest of those (see
//          test-groups.ts), all tests that use the real machine, and the fault exploration.
//   lint   The static checks alone.
//
// After the set-up, steps run in two lanes side by side. One has the tests on real time, never more than two files at once,
// so that they do not starve each other. The other runs at a low priority, and takes the CPU time that those leave.

import { spawn } from 'node:child_process';
import { resolve as absolute } from 'node:path';
import { coveredTests } from './covered-tests.ts';
import { slowVirtualTests } from './test-groups.ts';

const MINUTE_MS = 60_000;
const node = process.execPath;
const tsNode = 'scripts/node.sh';
const exploreTest = 'test/e2e/explore.test.ts';

interface Step {
  readonly name: string;
  /** `tests` end with a count of their own. */
  readonly kind: 'set-up' | 'check' | 'tests';
  readonly command: readonly string[];
  /** Names of the set-up steps that must have succeeded. */
  readonly needs: readonly string[];
  /** Output is shown as it comes, not when the step ends. */
  readonly isLive?: boolean;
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

function tests(name: string, project: string, options: string[], needs: string[] = []): Step {
  const vitest = [tsNode, 'node_modules/vitest/vitest.mjs', 'run', '--project', project];
  return {
    name,
    kind: 'tests',
    command: [node, 'scripts/sandbox.mjs', ...vitest, ...options],
    needs,
  };
}

const tool = (name: string, program: string, ...args: string[]) =>
  check(name, tsNode, `node_modules/${program}`, ...args);
const excluding = (patterns: string[]) => patterns.map((pattern) => `--exclude=${pattern}`);
const live = (step: Step): Step => ({ ...step, isLive: true });
const lowPriority = (step: Step): Step => ({ ...step, isLowPriority: true });

const built = ['build', 'guest image'];

const cruiser = 'dependency-cruiser/bin/dependency-cruise.mjs';
/** Each further one would work out the shared types again. */
const oneChecker = ['--checkers', '1'];
const staticChecks = [
  // Where the packages are installed already, nothing else notices a lock file that `npm ci` refuses.
  check('lock file', 'scripts/check-lock-file.sh'),
  tool('format', '@biomejs/biome/bin/biome', 'ci', '--colors=off', '--reporter=summary', '.'),
  check('lint', 'env', 'GOMAXPROCS=1', node, 'node_modules/oxlint/bin/oxlint', '--format=unix'),
  tool('types', 'typescript-native/bin/tsc', '-p', 'tsconfig.check.json', ...oneChecker),
  tool('types of the web UI', 'typescript-native/bin/tsc', '-p', 'web', ...oneChecker),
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
  check('folder cycles', tsNode, 'scripts/folder-cycles.ts'),
  tool('unused code', 'knip/bin/knip.js', '--no-progress', '--no-config-hints'),
  check('planted bugs apply', tsNode, 'scripts/planted-bugs.ts', '--check'),
];

const covered = excluding([...coveredTests().keys()]);
const virtualTests = (...options: string[]) =>
  tests('unit tests on virtual time', 'virtual', ['--maxWorkers=100%', ...covered, ...options]);

/** `make test-debian` and `make test-node24` run the last three. */
const notEndToEnd = [
  exploreTest,
  'test/e2e/backup.test.ts',
  'test/e2e/debian*',
  'test/e2e/older-node.test.ts',
];
const onRealTime = [
  tests('end-to-end tests', 'e2e', [...covered, ...excluding(notEndToEnd)], built),
  tests('unit tests on the machine', 'machine*', covered, built),
];
const computing = [
  ...staticChecks,
  tests('fault exploration', 'e2e', [exploreTest], ['build']),
  virtualTests(),
];

const suites: Record<string, { first: (Step | Step[])[]; lanes: Step[][] }> = {
  test: {
    first: [
      setUp('Debian packages', 'packages-test'),
      [
        setUp('guest image', 'guest', ['Debian packages']),
        setUp('build', 'build', ['Debian packages']),
      ],
    ],
    lanes: [onRealTime.map(live), computing.map(lowPriority)],
  },
  check: { first: [], lanes: [staticChecks, [live(virtualTests(...excluding(slowVirtualTests)))]] },
  lint: { first: [], lanes: [staticChecks.slice(0, 3), staticChecks.slice(3)] },
};

/** For each running step, the function that stops it. */
const running = new Set<() => void>();
let isInterrupted = false;
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(signal, () => {
    isInterrupted = true;
    for (const stop of running) stop();
  });
}
// Ctrl-C also ends the reader of a pipe. The steps must still be waited for, while they clean up.
process.stdout.on('error', () => undefined);

function run({ kind, command, isLive, isLowPriority }: Step): Promise<Outcome> {
  // At the lowest priority a worker can miss the 60 s that Vitest gives it to start.
  const [program = '', ...args] = isLowPriority ? ['nice', '-n', '10', ...command] : command;
  // The sandbox ends the processes of tests. They stay in this session, because Linux's autogroup scheduling applies
  // `nice` only within one. Any other step gets a process group, so that one signal reaches all of it.
  const detached = kind !== 'tests';
  const env = {
    ...process.env,
    ...(process.stdout.isTTY ? {} : { NO_COLOR: '1' }),
    // The tests start hundreds of processes that load the same code.
    NODE_COMPILE_CACHE: absolute('build/compile-cache'),
    // The compiler and the linter's type checker are Go programs. This trades memory for less garbage collection.
    GOGC: '400',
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
  running.add(stop);
  let output = '';
  // The limit ends an endless loop. It counts from the last output, because a starved step is slow but goes on.
  const silentMinutes = kind === 'tests' ? 40 : 15;
  const limit = setTimeout(() => {
    collect(`\nstopped after ${silentMinutes} minutes without output\n`);
    stop();
  }, silentMinutes * MINUTE_MS);
  const collect = (text: string) => {
    limit.refresh();
    output += text;
    if (isLive) process.stdout.write(text);
  };
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', collect);
  child.on('error', (error) => collect(`${error.message}\n`));
  return new Promise((resolve) => {
    child.on('close', (code) => {
      clearTimeout(limit);
      running.delete(stop);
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
  const { name, kind, needs, isLive } = step;
  const missing = needs.filter((need) => failures.has(need));
  if (missing.length > 0) {
    total.failed += 1;
    failures.set(name, 1);
    console.log(`FAIL  ${name}: not run, it needs ${missing.join(', ')}`);
    return;
  }
  if (isLive) console.log(`----  ${name}`);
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
  if (!isLive && (kind === 'tests' || failed > 0)) {
    console.log(`----  ${name}\n${result.output.trimEnd()}`);
  }
  console.log(`${failed > 0 ? 'FAIL' : 'ok  '}  ${name} (${seconds} s)`);
}

/** The steps of an inner list run side by side. */
async function inOrder(steps: (Step | Step[])[]): Promise<void> {
  for (const step of steps) if (!isInterrupted) await Promise.all([step].flat().map(perform));
}

const suite = suites[process.argv[2] ?? 'test'];
if (suite === undefined) {
  console.error(`usage: scripts/test.ts [${Object.keys(suites).join(' | ')}]`);
  process.exit(2);
}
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
console.log(`\ntotal: ${total.passed} passed, ${total.failed} failed${skipped}`);
