// Runs each scenario in scenarios/. Its checks and all invariants must hold, and the transitions of its hosts and VMs
// must equal its golden log. `make golden` rewrites the logs; read the difference before you commit it.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { inOwnTurn, settlePromises } from '../../../src/platform/promises.ts';
import { readScenario } from '../../../src/scenario/read.ts';
import { runScenario, scenarioScript } from '../../../src/simulator/run/run.ts';
import { playInTurns } from '../../../src/simulator/run/script.ts';
import { isLongRun } from '../../support/effort.ts';
import { scenarioFiles } from './scenario-files.ts';
import { Transitions } from './transitions.ts';

const isUpdate = process.env['UPDATE_GOLDEN'] === '1';

/** The dear scenarios that only `make test-long` and `make golden` run, each with a quicker test of the same behaviour. */
const coveredBy: Record<string, string> = {
  'ceph/ceph-fencing-needs-monitors': 'test/virtual/cluster/ceph/fencing.test.ts',
  'ceph/ceph-host-cut-off': 'test/virtual/cluster/ceph/accessibility.test.ts',
  'ceph/ceph-placement-groups-inactive': 'test/virtual/cluster/ceph/accessibility.test.ts',
  'compare/access-is-news': 'src/ha/ha.test.ts',
  'compare/both-sides-write': 'test/virtual/cluster/power/power-off.test.ts',
  'compare/many-vms-and-a-new-master': 'test/virtual/cluster/failover/failover.test.ts',
  'devices/device-fails': 'test/virtual/cluster/devices/devices.test.ts',
  'devices/disk-replaced': 'test/virtual/cluster/repair/replaced-store.test.ts',
  'guests/guest-hangs-again-and-again': 'src/ha/master/hung-guests.test.ts',
  'maintenance/maintenance-outlives-reboot-and-master':
    'test/virtual/cluster/maintenance/maintenance.test.ts',
  'maintenance/shutdown-moves-the-guests': 'test/virtual/cluster/maintenance/shutdown.test.ts',
  'networks/storage-network-down': 'test/virtual/cluster/failover/storage-network-loss.test.ts',
  'placement/admission-and-balancing': 'test/virtual/cluster/capacity/balancing.test.ts',
  'placement/device-pools': 'test/virtual/cluster/capacity/device-pools.test.ts',
  'placement/separate-required-waits': 'test/virtual/cluster/rules/hard-rules.test.ts',
  'placement/together-fails-over-as-one': 'test/virtual/cluster/rules/hard-rules.test.ts',
  'replicas/policy-of-a-live-disk': 'test/virtual/cluster/policy/policy.test.ts',
  'replicas/read-after-a-take-over': 'src/storage/disk/disk.test.ts',
  'replicas/rebuild-after-a-permanent-loss': 'test/virtual/cluster/repair/repair.test.ts',
};

const selected = scenarioFiles().filter(([name]) => isLongRun || isUpdate || !(name in coveredBy));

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

test('each scenario that is left to the long run exists, and CI runs its cover', () => {
  const names = scenarioFiles().map(([name]) => name);
  for (const [name, cover] of Object.entries(coveredBy)) {
    expect(names).toContain(name);
    expect(readFileSync(cover, 'utf8'), cover).not.toMatch(/^\/\/ @coveredBy /m);
  }
});

test.each(selected)('%s', async (_name, file) => {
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
