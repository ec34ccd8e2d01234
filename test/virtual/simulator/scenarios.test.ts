// Runs each scenario in scenarios/. Its checks and all invariants must hold, and the transitions of its hosts and VMs
// must equal its golden log. `make golden` rewrites the logs; read the difference before you commit it.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { inOwnTurn, settlePromises } from '../../../src/platform/promises.ts';
import { readScenario } from '../../../src/scenario/read.ts';
import { runScenario, scenarioScript } from '../../../src/simulator/run/run.ts';
import { playInTurns } from '../../../src/simulator/run/script.ts';
import { scenarioFiles } from './scenario-files.ts';
import { Transitions } from './transitions.ts';

const isUpdate = process.env['UPDATE_GOLDEN'] === '1';

async function simulate(text: string) {
  const scenario = readScenario(text);
  const trace: string[] = [];
  const transitions = new Transitions();
  const run = await inOwnTurn(() =>
    runScenario(scenario, {
      settle: settlePromises(),
      crc32,
      realTime: () => 0,
      observer: transitions,
      log: (line) => {
        trace.push(line);
        transitions.traceLine(line);
      },
    }),
  );
  return { scenario, run, trace, transitions: transitions.toString() };
}

test.each(scenarioFiles())('%s', async (_name, file) => {
  const text = readFileSync(file, 'utf8');
  expect(text, 'a scenario opens with a comment on what it shows').toMatch(/^# \S/);
  const { scenario, run, trace, transitions } = await simulate(text);

  expect(run.violations).toEqual([]);
  const failed = run.result.checks.filter((check) => !check.ok);
  if (scenario.pending === null) {
    expect(failed).toEqual([]);
  } else {
    // If no check fails, the capability exists and `pending` must go.
    expect(failed.length).toBeGreaterThan(0);
    expect(failed.every((check) => check.pending === scenario.pending)).toBe(true);
  }
  expect(run.result.ok).toBe(true);
  expect(trace.join('\n'), 'the trace names VMs and disks').not.toMatch(/[0-9a-f]{32}/);

  const golden = file.replace(/\.yaml$/, '.log');
  if (isUpdate) writeFileSync(golden, transitions);
  expect(existsSync(golden), `${golden} is missing; \`make golden\` writes it`).toBe(true);
  expect(transitions).toBe(readFileSync(golden, 'utf8'));
});

test('the same seed gives the same trace, times included, also when played in turns', async () => {
  const text = readFileSync('scenarios/failover/3-failover-a-host-dies.yaml', 'utf8');
  const first = await simulate(text);
  const trace: string[] = [];
  const script = scenarioScript(readScenario(text), {
    settle: () => {},
    crc32,
    realTime: () => 0,
    log: (line) => trace.push(line),
    camera: { everyMs: 250, capture: () => {} },
  });
  const second = await playInTurns(script, () => inOwnTurn(() => {}));
  expect(first.trace.length).toBeGreaterThan(10);
  expect(trace).toEqual(first.trace);
  expect(second.result).toEqual(first.run.result);
});

test('a `never` check fails on a state that began before its span', async () => {
  const { run } = await simulate(`
name: Checks that must fail
duration: 13s
cluster: { hosts: 3 }
vms:
  - { name: a, on: h1 }
  - { name: b, on: h3 }
steps:
  - { at: 2s, partition: storage, groups: [[h1], [h2], [h3]] }
expect:
  - { from: 510ms, to: 520ms, vm: a, never: running }
  - { from: 8s, to: 12s, vm: b, never: paused }
  - { from: 8s, to: 12s, vm: b, never: running }
`);
  expect(run.result.checks.map(({ ok, saw }) => [ok, saw])).toEqual([
    [false, 'a on h1 at 0.510s'],
    [false, 'b on h3 at 8.000s'],
    [true, 'never'],
  ]);
  expect(run.result.ok).toBe(false);
});

test('the checks of placement and of refusals fail when they should', async () => {
  const { run } = await simulate(`
name: Checks that must fail
duration: 5s
cluster: { hosts: 3 }
vms:
  - { name: a, on: h1 }
  - { name: b, on: h1 }
steps:
  - { at: 1s, migrate: a, to: h2 }
  - { at: 3s, migrate: b, to: h1 }
  - { at: 4s, killGuest: b }
expect:
  - { at: 1s, apart: [a, b] }
  - { at: 3s, together: "*" }
  - { at: 1s, refused: migrate }
  - { at: 3s, refused: migrate, reason: affinity }
  - { from: 0s, to: 5s, vm: "*", never: "off" }
  - { at: 3s, vmsPerHost: "*", min: 1 }
  - { at: 3s, vm: a, state: error }
`);
  expect(run.result.checks.map(({ ok, saw }) => [ok, saw])).toEqual([
    [false, '2 running on h1'],
    [false, '2 running on h1, h2'],
    [false, 'accepted: a is migrating to h2'],
    [false, expect.stringMatching(/^refused: .* already running on h1/)],
    [false, expect.stringMatching(/^b at 4\./)],
    [false, '1 on h1, 1 on h2, 0 on h3'],
    [false, '1 running on h2'],
  ]);
  expect(run.result.recoveries.map(({ vm }) => vm)).toEqual(['b']);
});
