// Runs all that must hold before a change is taken: set-up, build, checks, tests. What fails does
// not stop the rest, except for steps that need it. Each step counts as one test, and those that
// run a test runner by the runner's own count. The very last line is the sum: `N passed, N failed`.
//
// What meets the real machine waits for most of its time: for guests that boot, and for time-outs. So whole daemons,
// one test after the other, and their parts, two files at a time, are tested side by side. Meanwhile, at the lowest
// priority, runs what only computes: it fills the time that is left, and hardly takes any from them.
//
// Usage: node scripts/test.mjs [checks]     `checks`: only those that need no build and no guest

import { spawn } from 'node:child_process';
import { machineTests, wholeHosts } from './test-groups.mjs';

/** The machine's own may be older. What computes long takes two thirds of the time on this one. */
const node24 = 'build/node24/bin/node';
const vitest = ['node_modules/vitest/vitest.mjs', 'run', '--project'];
const MINUTE_MS = 60_000;
/** Nothing waits for real time there, so that a time-out means an endless loop, however busy the machine is. A process
 * that goes on with the next file has compiled most of what that needs: it takes half of the time. */
const computing = ['--maxWorkers=100%', '--no-isolate', `--testTimeout=${10 * MINUTE_MS}`];
const waiting = ['--maxWorkers=2'];
const explore = 'test/e2e/explore.test.ts';
/** Matches the files of all tests that boot Debian. */
const debian = 'test/e2e/debian';

/**
 * `runs: 'tests'`: its output is shown and ends in a closing line that is added up; of any other step
 * only the output of a failure is shown. Those of one line run one after the other, beside those of the other lines.
 * A step waits for those that it `needs`, on whichever line they are.
 * @typedef {'computing' | 'parts' | 'daemons' | 'image'} Line
 * @typedef {{ name: string, runs: 'set-up' | 'check' | 'tests', line?: Line, needs?: string[], command: string[] }} Step
 */
/** @type {Step[]} */
const steps = [
  { name: 'Debian packages', runs: 'set-up', command: make('packages-test') },
  { name: 'npm packages', runs: 'set-up', command: make('node_modules/.stamp') },
  { name: 'Node 24', runs: 'set-up', command: make('node24') },
  {
    name: 'build',
    runs: 'set-up',
    needs: ['npm packages', 'Debian packages'],
    command: make('build'),
  },
  { name: 'guest image', runs: 'set-up', needs: ['Debian packages'], command: make('guest') },
  // Takes a minute or two, and only the Debian tests wait for it.
  {
    name: 'Debian image',
    runs: 'set-up',
    line: 'image',
    needs: ['Debian packages'],
    command: make('debian-image'),
  },
  // A lock file that `npm ci` refuses stays unseen where the packages are already installed.
  {
    name: 'lock file',
    runs: 'check',
    line: 'computing',
    command: ['npm', 'ci', '--dry-run', '--loglevel=error'],
  },
  check('format', '@biomejs/biome/bin/biome', 'ci', '--colors=off', '--reporter=summary', '.'),
  check('lint', 'oxlint/bin/oxlint', '--format=unix'),
  check('types', 'typescript-native/bin/tsc', '-p', 'tsconfig.build.json', '--noEmit'),
  check(
    'import rules',
    'dependency-cruiser/bin/dependency-cruise.mjs',
    '--config=.dependency-cruiser.mjs',
    'src',
    'test',
  ),
  check('unused code', 'knip/bin/knip.js', '--no-progress', '--no-config-hints'),
  // One file, so one processor: it goes first, while the other lines use the rest.
  {
    name: 'whole hosts on virtual time',
    runs: 'tests',
    line: 'computing',
    needs: ['npm packages', 'Debian packages'],
    command: [process.execPath, ...vitest, 'unit', ...computing, wholeHosts],
  },
  {
    name: 'unit tests on virtual time on Node 24',
    runs: 'tests',
    line: 'computing',
    needs: ['npm packages', 'Debian packages', 'Node 24'],
    command: [node24, ...vitest, 'unit', ...computing, ...machineTests.map(without)],
  },
  {
    name: 'random faults',
    runs: 'tests',
    line: 'computing',
    needs: ['build', 'npm packages', 'Node 24'],
    command: [node24, ...vitest, 'e2e', explore],
  },
  // The room that is made of Node's files and sockets. The others meet this version in the end-to-end tests.
  {
    name: 'files and sockets',
    runs: 'tests',
    line: 'parts',
    needs: ['build', 'npm packages'],
    command: [process.execPath, ...vitest, 'unit', ...waiting, 'test/platform/'],
  },
  {
    name: 'unit tests on the machine on Node 24',
    runs: 'tests',
    line: 'parts',
    needs: ['guest image', 'build', 'npm packages', 'Node 24'],
    command: [node24, ...vitest, 'unit', ...waiting, ...machineTests],
  },
  // On this line, because that of the daemons is the longest.
  {
    name: 'Debian guests',
    runs: 'tests',
    line: 'parts',
    needs: ['Debian image', 'guest image', 'build', 'npm packages'],
    // The demo's Debian variant boots Debian twice more, so it is left to `make test-e2e`.
    command: [process.execPath, ...vitest, 'e2e', `${debian}.test.ts`],
  },
  {
    name: 'end-to-end tests',
    runs: 'tests',
    line: 'daemons',
    needs: ['guest image', 'build', 'npm packages'],
    command: [process.execPath, ...vitest, 'e2e', `--exclude=${explore}`, without(debian)],
  },
];

/** @param {string} target */
function make(target) {
  return ['make', '--no-print-directory', '--silent', target];
}

/** @param {string} folder */
function without(folder) {
  return `--exclude=${folder}**`;
}

/**
 * @param {string} name
 * @param {string} program
 * @param {string[]} options
 * @returns {Step}
 */
function check(name, program, ...options) {
  const command = [process.execPath, `node_modules/${program}`, ...options];
  return { name, runs: 'check', line: 'computing', needs: ['npm packages'], command };
}

// Colours for people only: a log of continuous integration is read as plain text.
const environment = { ...process.env, ...(process.stdout.isTTY ? {} : { NO_COLOR: '1' }) };

/** The process groups of running steps: a step that is cut off leaves nothing behind.
 * @type {Set<number>} */
const running = new Set();
for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM', 'SIGHUP'])) {
  process.on(signal, () => {
    for (const group of running) killGroup(group);
    process.exit(1);
  });
}

/** @param {number} group */
function killGroup(group) {
  try {
    if (group > 0) process.kill(-group, 'SIGKILL');
  } catch {
    // It has ended by itself.
  }
}

/**
 * @param {string[]} command
 * @param {boolean} show
 * @param {number} limitMs
 * @returns {Promise<{ ok: boolean, output: string }>}
 */
function run(command, show, limitMs) {
  return new Promise((resolve) => {
    const [program = '', ...options] = command;
    let output = '';
    const child = spawn(program, options, {
      detached: true,
      env: environment,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const group = child.pid ?? 0;
    running.add(group);
    const limit = setTimeout(() => {
      output += `\nnot done after ${limitMs / MINUTE_MS} minutes\n`;
      killGroup(group);
    }, limitMs);
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => {
        output += text;
        if (show) process.stdout.write(text);
      });
    }
    child.on('error', (error) => {
      output += `${error.message}\n`;
    });
    child.on('close', (code) => {
      clearTimeout(limit);
      running.delete(group);
      resolve({ ok: code === 0, output });
    });
  });
}

/**
 * The count of a test runner. A run that failed without a failed test (it crashed, or found no
 * tests) counts as one failed.
 * @param {{ ok: boolean, output: string }} result
 */
function countTests({ ok, output }) {
  const lines = [...output.matchAll(/^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/gm)];
  const [, passed = 0, failed = 0, skipped = 0] = (lines.at(-1) ?? []).map(Number);
  const broken = failed === 0 && (!ok || passed === 0);
  return { passed, failed: broken ? 1 : failed, skipped };
}

const only = process.argv[2];
const total = { passed: 0, failed: 0, skipped: 0 };
/** @type {string[]} */
const failures = [];
/** @type {Set<string>} */
const failedSteps = new Set();

/** @param {Step} step */
async function perform({ name, runs, line, needs = [], command }) {
  const lacking = needs.filter((need) => failedSteps.has(need));
  if (lacking.length > 0) {
    total.failed += 1;
    failedSteps.add(name);
    failures.push(`${name} (not run: it needs ${lacking.join(', ')})`);
    console.log(`FAIL  ${name}: not run, it needs ${lacking.join(', ')}`);
    return;
  }
  const isTests = runs === 'tests';
  // One is shown as it runs, and the others at their end.
  const isShown = isTests && line === 'daemons';
  if (isShown) console.log(`----  ${name}`);
  const startMs = performance.now();
  const lowered =
    line === 'computing' || line === 'image' ? ['nice', '-n', '19', ...command] : command;
  const result = await run(lowered, isShown, (isTests ? 40 : 15) * MINUTE_MS);
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
  const count = isTests
    ? countTests(result)
    : { passed: Number(result.ok), failed: Number(!result.ok), skipped: 0 };
  total.passed += count.passed;
  total.failed += count.failed;
  total.skipped += count.skipped;
  if (count.failed > 0) {
    failedSteps.add(name);
    failures.push(isTests ? `${name} (${count.failed})` : name);
  }
  if (isTests && !isShown) console.log(`----  ${name}\n${result.output.trimEnd()}`);
  else if (!isTests && count.failed > 0) console.log(result.output.trimEnd());
  console.log(`${count.failed > 0 ? 'FAIL' : 'ok  '}  ${name} (${seconds} s)`);
}

/** The steps that have begun, by name.
 * @type {Map<string, Promise<void>>} */
const begun = new Map();

/** @param {Step[]} some */
async function inOrder(some) {
  for (const step of some) {
    const needed = (step.needs ?? []).flatMap((need) => begun.get(need) ?? []);
    const done = Promise.all(needed).then(() => perform(step));
    begun.set(step.name, done);
    await done;
  }
}

if (only === 'checks') {
  await inOrder(steps.filter(({ runs }) => runs === 'check'));
} else {
  await inOrder(steps.filter(({ line }) => line === undefined));
  /** @type {Line[]} */
  const lines = ['image', 'daemons', 'parts', 'computing'];
  await Promise.all(lines.map((one) => inOrder(steps.filter(({ line }) => line === one))));
}

if (failures.length > 0) console.log(`\nfailed: ${failures.join('; ')}`);
const skipped = total.skipped > 0 ? `, ${total.skipped} skipped` : '';
process.exitCode = total.failed > 0 ? 1 : 0;
console.log(`\n${total.passed} passed, ${total.failed} failed${skipped}`);
