// Each fault at each step of a live migration. The ordinary suite runs a fixed slice of the matrix, and `make test-long`
// all of it. Besides the outcome, every case checks the simulator's invariants, which include that no guest continues
// from stale memory.

import { expect, it } from 'vitest';
import { type MigrationStep, migrationSteps } from '../../../../src/ports/probe.ts';
import { SeededRandom } from '../../../../src/simulator/world/random.ts';
import type { Machine } from '../../../support/cluster.ts';
import { isLongRun, slowWrites } from '../../../support/effort.ts';
import { Migrating } from './support.ts';

const steps = Object.keys(migrationSteps) as MigrationStep[];

/** Where the guest is in the end. `either`: a race decides, but it is not restarted. */
type Outcome = 'source' | 'target' | 'either' | 'restarted';

interface Fault {
  inject(web: Migrating): void;
  /** The outcome at the first step, and the steps from which it is another. */
  readonly outcomes: readonly [Outcome, Partial<Record<MigrationStep, Outcome>>];
  /** It takes away the host that would report the outcome, or what it needs to know. */
  readonly hidesOutcome?: true;
}

const later = (web: Migrating, ms: number, act: () => void) =>
  web.cluster.world.time.after(ms, act);

function killDaemon(web: Migrating, { virtual }: Machine): void {
  virtual.killDaemon();
  later(web, 500, () => virtual.startDaemon());
}

function freeze(web: Migrating, { virtual }: Machine, forMs: number): void {
  virtual.freezeDaemon();
  later(web, forMs, () => virtual.thawDaemon());
}

function cut(web: Migrating, network: 'storage' | 'ha', { name }: Machine, forMs: number): void {
  web.cluster.world.isolate(network, name);
  later(web, forMs, () => web.cluster.world.heal(network));
}

const faults: Record<string, Fault> = {
  'the source dies': {
    inject: (web) => web.source.crash(),
    outcomes: ['restarted', { 'migration.taking': 'target' }],
    hidesOutcome: true,
  },
  'the target dies': {
    inject: (web) => web.target.crash(),
    outcomes: ['source', { 'migration.taken': 'restarted' }],
  },
  "the source's daemon dies": {
    inject: (web) => killDaemon(web, web.source),
    outcomes: ['source', { 'migration.taking': 'target' }],
    hidesOutcome: true,
  },
  "the target's daemon dies": {
    inject: (web) => killDaemon(web, web.target),
    outcomes: ['source', { 'migration.taken': 'restarted', 'migration.activated': 'target' }],
  },
  "the source's daemon is restarted": {
    inject: (web) => web.source.virtual.restartDaemon(),
    outcomes: ['source', { 'migration.sent': 'either', 'migration.taken': 'target' }],
    hidesOutcome: true,
  },
  "the target's daemon is restarted": {
    inject: (web) => web.target.virtual.restartDaemon(),
    outcomes: ['source', { 'migration.taking': 'target' }],
  },
  "the source's daemon stalls": {
    inject: (web) => freeze(web, web.source, 1900),
    outcomes: ['either', { 'migration.taking': 'target' }],
  },
  "the target's daemon stalls": {
    inject: (web) => freeze(web, web.target, 2100),
    outcomes: ['either', { 'migration.activated': 'target' }],
  },
  'the source loses the storage network': {
    inject: (web) => cut(web, 'storage', web.source, 11_000),
    outcomes: ['restarted', { 'migration.taking': 'target' }],
  },
  'the target loses the storage network': {
    inject: (web) => cut(web, 'storage', web.target, 11_000),
    outcomes: ['source', { 'migration.taken': 'restarted' }],
  },
  'the storage link between the two is cut': {
    inject({ cluster, source, target }) {
      cluster.world.block('storage', source.name, target.name);
      cluster.world.block('storage', target.name, source.name);
    },
    outcomes: ['source', { 'migration.taking': 'target' }],
  },
  'the source loses the HA network': {
    inject: (web) => cut(web, 'ha', web.source, 6000),
    outcomes: ['target', {}],
  },
  'the target loses the HA network': {
    inject: (web) => cut(web, 'ha', web.target, 6000),
    outcomes: ['target', {}],
  },
  'it is cancelled': {
    inject: (web) => void web.source.manager.migrations.cancel('web').catch(() => undefined),
    outcomes: ['source', { 'migration.received': 'either', 'migration.taken': 'target' }],
  },
};

function outcomeOf({ outcomes: [first, changes] }: Fault, step: MigrationStep): Outcome {
  const passed = steps.slice(0, steps.indexOf(step) + 1);
  return passed.reduce((outcome, one) => changes[one] ?? outcome, first);
}

const matrix = Object.entries(faults).flatMap(([name, fault]) =>
  steps.map((step) => ({ name, fault, step, outcome: outcomeOf(fault, step) })),
);

/** Each kind of fault on one of the two sides. */
const sampledFaults = [
  'the source dies',
  'the target dies',
  "the source's daemon dies",
  "the target's daemon is restarted",
  "the source's daemon stalls",
  'the target loses the storage network',
  'the source loses the HA network',
  'it is cancelled',
];

/** One step for each of those faults, from the steps at which the lock is at stake. */
function slice(): typeof matrix {
  const random = new SeededRandom(1);
  const critical = steps.slice(steps.indexOf('migration.sent'), -1);
  const chosen = new Map(Object.keys(faults).map((name) => [name, random.pick(critical)]));
  return matrix.filter(
    ({ name, step }) => sampledFaults.includes(name) && chosen.get(name) === step,
  );
}

it.each(isLongRun ? matrix : slice())(
  '$name at $step: $outcome',
  async ({ fault, step, outcome }) => {
    const web = await Migrating.setUp();
    const { cluster, source, target } = web;
    web.at(step, () => fault.inject(web));
    await web.begin();
    await cluster.until(() => web.hasReached(step), 2000);
    cluster.workload.intervalMs = slowWrites(800);
    await cluster.run(outcome === 'restarted' || fault.hidesOutcome !== true ? 14_000 : 7000);

    const on = { source, target, either: null, restarted: null }[outcome];
    await web.expectWorking(on, outcome === 'restarted' ? 2 : 1);
    const [host = ''] = cluster.running('web');
    expect(cluster.machine(host).manager.vm('web').protection.status).toBe('protected');
    // The master waits for any VM whose host it does not hear, but it must not find a failure.
    const failures = web.eventTypes('failover.').filter((type) => type !== 'failover.waiting');
    if (outcome !== 'restarted') expect(failures).toEqual([]);
    if (fault.hidesOutcome === true || outcome === 'restarted') return;
    const end = host === target.name ? 'vm.migrated' : 'vm.migrationFailed';
    expect(web.eventTypes('vm.migrat')).toEqual(['vm.migrating', end]);
  },
);

const revocations = Object.entries(faults).flatMap(([name, fault]) =>
  (['migration.revoking', 'migration.revoked'] as const).map((step) => ({ name, fault, step })),
);

it.each(isLongRun ? revocations : revocations.slice(4, 5))(
  '$name at $step, while the takeover is late',
  async ({ name, fault, step }) => {
    const web = await Migrating.setUp();
    const { cluster } = web;
    // The source waits for 2 s. After the shorter stall, the takeover and the revocation race.
    const stallMs = step === 'migration.revoking' ? 2050 : 2300;
    web.at('migration.yielded', () => freeze(web, web.target, stallMs));
    web.at(step, () => fault.inject(web));
    await web.begin();
    await cluster.until(() => web.hasReached(step), 5000);
    cluster.workload.intervalMs = slowWrites(800);
    await cluster.run(14_000);
    if (step === 'migration.revoked') expect(web.hasReached('migration.taken')).toBe(false);
    const mayRestart = /^the source (dies|loses the storage)/.test(name);
    await web.expectWorking(null, mayRestart && !web.hasReached('migration.activated') ? 2 : 1);
  },
);
