// Runs one sequence of mixed operations in a lab of its own. See docs/internals/testing.md.

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { ApiError } from '../../../src/api/client/client.ts';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import { buildRelease } from '../../e2e/support/releases.ts';
import { SeededRandom } from '../../support/seeded-random.ts';
import type { Findings } from '../crash/findings.ts';
import { Copies } from './copies.ts';
import type { Instant } from './disk-content.ts';
import { faults } from './faults.ts';
import type { Period } from './guest.ts';
import { checkNewLayers } from './layers.ts';
import { type Context, type Effect, type OperationName, operations } from './operations.ts';
import { Promises } from './promises.ts';
import { expectSpaceBack, recover, usedBytes } from './recovery.ts';
import { isExpected } from './refusals.ts';
import { type StandbySite, withStandbySite } from './standby.ts';
import { drawStep, type Step, stepText } from './steps.ts';
import {
  asksForUsb,
  clientOf,
  hardDisks,
  patienceMs,
  type Testbed,
  vmName,
  withTestbed,
} from './testbed.ts';

export interface SequenceOptions {
  readonly seed: number;
  /** Fixed steps, or how many operations to draw. */
  readonly steps: readonly Step[] | number;
  /** A second cluster follows the VM's backups. */
  readonly hasStandby?: boolean;
  /** The VM gets two snapshots before the steps. With `qcow2`, release 0.8.0 takes them, and the cluster is upgraded under the guest. */
  readonly firstLayers?: 'overlay' | 'qcow2' | undefined;
  readonly findings: Findings;
  readonly print: (line: string) => void;
}

interface Outcome {
  readonly operation: OperationName;
  readonly hasSucceeded: boolean;
  readonly effect?: Effect | void;
  /** Those to which the operation may take the guest back. */
  readonly instants: readonly (Instant | undefined)[];
}

/** How long each operation has last taken, so that a fault or a second operation can aim at its middle. */
const durationsMs = new Map<OperationName, number>();

/** Adds what it finds to `findings`. It goes on after an unexpected refusal, and ends at any other finding. */
export async function runSequence(options: SequenceOptions): Promise<void> {
  const { seed, findings, print } = options;
  const logs = `build/mixed/seed-${seed}`;
  const before = findings.violations.length;
  const program =
    options.firstLayers === 'qcow2' ? await buildRelease('fb666b244', true) : undefined;
  await withTestbed(logs, program, async (testbed) => {
    const sequence = new Sequence(testbed, options);
    const run = options.hasStandby
      ? withStandbySite(
          testbed,
          (text) => sequence.report(text),
          (site) => sequence.run(site),
        )
      : sequence.run();
    await run.catch((error: unknown) => sequence.report(String(error)));
    return findings.violations.length === before;
  });
  if (findings.violations.length > before) print(`The logs are in ${logs}.`);
}

class Sequence {
  readonly #testbed: Testbed;
  readonly #options: SequenceOptions;
  readonly #copies: Copies;
  readonly #promises: Promises;
  #place = 'the start';
  #names = 0;
  #isUpgraded: boolean;
  /** A snapshot may hold the memory of a guest that stays down. */
  #hasSavedPanic = false;

  constructor(testbed: Testbed, options: SequenceOptions) {
    this.#testbed = testbed;
    this.#options = options;
    this.#isUpgraded = options.firstLayers !== 'qcow2';
    this.#copies = new Copies(testbed, options.findings);
    this.#promises = new Promises(testbed, options.findings);
  }

  report(text: string): void {
    const { seed, findings, print } = this.#options;
    findings.violation(`seed ${seed}, ${this.#place}: ${text}`);
    print(`    FINDING: ${text}`);
  }

  async run(standby?: StandbySite): Promise<void> {
    const { seed, steps, firstLayers } = this.#options;
    const testbed = this.#testbed;
    const copies = this.#copies;
    const used = testbed.hosts.map(usedBytes);
    let vm = await recover(testbed, copies, true);
    testbed.guest.endPeriod();
    if (firstLayers !== undefined) vm = await this.#takeFirstSnapshots();
    const fixed = typeof steps === 'number' ? [] : steps;
    let left = typeof steps === 'number' ? steps : steps.flatMap((one) => one.operations).length;
    for (let index = 0; left > 0; index++) {
      const random = new SeededRandom(`${seed}/${index}`);
      const step = fixed[index] ?? drawStep(random, { vm, power: 'running', copies }, left);
      vm = await this.#step(`step ${index + 1}`, step, random);
      await standby?.check(copies, random);
      left -= step.operations.length;
    }
    this.#place = 'the end';
    for (const name of copies.snapshots.keys()) await copies.checkSnapshot(vm, name);
    if (firstLayers === 'qcow2') await this.#leaveQcow2(vm);
    checkGuest(testbed.guest.endPeriod(), { operations: [] }, []);
    await expectSpaceBack(testbed, used);
    assert.deepEqual(testbed.problems(), []);
  }

  async #takeFirstSnapshots(): Promise<VmReply> {
    const testbed = this.#testbed;
    await this.#fixedStep('the first snapshot', 'snapshot');
    const vm = await this.#fixedStep('the second snapshot', 'snapshot');
    if (this.#isUpgraded) return vm;
    this.#place = 'the upgrade';
    await testbed.upgrade(() => recover(testbed, this.#copies, false));
    this.#isUpgraded = true;
    return this.#fixedStep('after the upgrade', 'snapshot');
  }

  /** Once the last qcow2 layer is merged, the next snapshot has overlays. */
  async #leaveQcow2(vm: VmReply): Promise<void> {
    for (let left = this.#copies.snapshots.size; left > 0; left--)
      await this.#fixedStep('the end', 'removeSnapshot');
    if (operations.snapshot.isPossible?.({ vm, power: 'running', copies: this.#copies }))
      await this.#fixedStep('the end', 'snapshot');
  }

  #fixedStep(label: string, operation: OperationName): Promise<VmReply> {
    const random = new SeededRandom(`${this.#options.seed}/${label}/${this.#names}`);
    return this.#step(label, { operations: [operation] }, random);
  }

  async #step(label: string, step: Step, random: SeededRandom): Promise<VmReply> {
    const testbed = this.#testbed;
    const { seed, findings, print } = this.#options;
    this.#place = `${label} (${stepText(step)})`;
    print(`${new Date().toISOString().slice(11, 19)} seed ${seed}, ${this.#place}`);
    checkGuest(testbed.guest.endPeriod(), { operations: [] }, []);
    const before = await this.#prepare(step, random);
    const outcomes = await this.#act(step, before, random);
    for (const host of testbed.hosts) await testbed.revive(host);
    const stops = step.operations.some((name) => name === 'stop' || name === 'suspend');
    const after = await recover(testbed, this.#copies, stops || before.power === 'off');
    const period = testbed.guest.endPeriod();
    this.#checkKills(step, period);
    checkGuest(period, step, outcomes, hasUsb(step, before));
    if (this.#isUpgraded) checkNewLayers(before, after, findings);
    const disks = hardDisks(before)
      .filter(({ serial }) => hardDisks(after).some((disk) => disk.serial === serial))
      .filter((_, index) => index === 0 || !step.operations.includes('removeDisk'))
      .map(({ name }) => name);
    const { minRound, maxRound } = period;
    await this.#promises.check(step.fault === 'fill');
    await this.#copies.checkNew(after, { minRound, maxRound, disks });
    // A revert undoes the other operation.
    for (const { operation, effect } of step.operations.includes('revert') ? [] : outcomes) {
      assert(effect?.(after) ?? true, `${operation} has succeeded without its effect`);
    }
    assert.deepEqual(testbed.problems(), []);
    return after;
  }

  /** No guest that would have gone on is killed, except by fencing or by a user. */
  #checkKills({ operations: names, mood, fault }: Step, { panics }: Period): void {
    const { findings } = this.#options;
    if (mood !== undefined) findings.count(`moods: ${mood}`);
    if (panics > 0) findings.count(`panics: ${fault}`);
    const hasStayedDown = fault === 'panicAndStay' && panics > 0;
    this.#hasSavedPanic ||= hasStayedDown && names.includes('memorySnapshot');
    const reasons = [
      (hasStayedDown || (this.#hasSavedPanic && names.includes('revert'))) && 'it has panicked',
      names.includes('revert') && 'it is being reverted',
      names.includes('drill') && 'in a drill',
    ].filter((reason) => reason !== false);
    for (const message of this.#testbed.takeKills()) {
      const reason = reasons.find((one) => message.includes(one));
      assert(reason !== undefined, `spares-healthy-guests: ${message}`);
      findings.count(`kills: ${reason}`);
    }
  }

  async #prepare({ power, mood, isHostDown }: Step, random: SeededRandom): Promise<VmReply> {
    const testbed = this.#testbed;
    const { client, hosts } = testbed;
    const { host } = await client.vm(vmName);
    if (mood !== undefined)
      await testbed.until('the guest has its mood', () => testbed.tellGuest(mood).then(() => null));
    if (power === 'off')
      await client.call('POST /v1/vms/:vm/stop', {
        vm: vmName,
        body: { force: random.chance(0.5) },
      });
    if (power === 'suspended')
      await testbed.follow(client.call('POST /v1/vms/:vm/suspend', { vm: vmName }));
    if (isHostDown) {
      const down = random.pick(hosts.filter(({ name }) => name !== host));
      await down.crash();
      for (const other of hosts.filter((one) => one !== down)) {
        await testbed.until(`${other.name} knows that ${down.name} is down`, async () => {
          const states = (await other.client.hosts()).map(({ state }) => state).sort();
          return states.join() === 'connectedToMaster,hostDown,master' ? null : states.join();
        });
      }
    }
    return clientOf([testbed.host(host)]).vm(vmName);
  }

  /** Runs the step's operations and its fault. */
  async #act(step: Step, vm: VmReply, random: SeededRandom): Promise<Outcome[]> {
    const testbed = this.#testbed;
    const { findings, print } = this.#options;
    const [first] = step.operations as [OperationName];
    const isSlow = step.mood !== undefined && step.mood !== 'freezingAgent';
    const middleMs = () =>
      random.next() * 0.7 * (isSlow ? 30_000 : (durationsMs.get(first) ?? 500));
    const startsMs = [0, middleMs()];
    const faultMs = middleMs();
    let active = 0;
    const outcomes: Promise<Outcome>[] = [];
    const operate = async (index: number) => {
      const context = this.#context(step, vm, random.stream(String(index)));
      await (step.isInTurn ? outcomes[0] : sleep(startsMs[index]));
      if (++active > 1) findings.count('pairs that overlapped');
      return this.#operate(step, index, context).finally(() => active--);
    };
    for (const index of step.operations.keys()) outcomes.push(operate(index));
    const inject = async ({ fault }: Step) => {
      if (fault === undefined) return;
      const isOwn = random.chance(0.6) && vm.host !== null;
      const host = isOwn ? testbed.host(vm.host) : random.pick(testbed.hosts);
      await sleep(faultMs);
      print(
        `    ${fault} at ${host.name} after ${Math.round(faultMs)} ms; the VM's host: ${vm.host}`,
      );
      findings.count(`faults ${active > 0 ? 'during' : 'after'} an operation: ${fault}`);
      await faults[fault].inject(testbed, host, random);
    };
    const injected = inject(step);
    const hang = sleep(1.5 * patienceMs, 'hang', { ref: false });
    const ended = await Promise.race([Promise.allSettled([injected, ...outcomes]), hang]);
    assert(ended !== 'hang', 'A request hangs');
    await injected;
    return Promise.all(outcomes);
  }

  #context({ power = 'running' }: Step, vm: VmReply, random: SeededRandom): Context {
    const testbed = this.#testbed;
    const copies = this.#copies;
    const client = clientOf([random.pick(testbed.hosts.filter(({ isPowered }) => isPowered))]);
    return {
      testbed,
      copies,
      promises: this.#promises,
      client,
      random,
      vm,
      power,
      name: `n${++this.#names}`,
      snapshot: random.pick([...copies.snapshots.keys()]),
      disk: random.pick(hardDisks(vm).filter((disk) => 'policy' in disk)).name,
      follow: (task) => testbed.follow(task, client),
    };
  }

  async #operate(step: Step, index: number, context: Context): Promise<Outcome> {
    const { findings, print } = this.#options;
    const operation = step.operations[index] as OperationName;
    const instants = instantsOf(operation, context);
    const beganMs = performance.now();
    findings.count('operations');
    try {
      const effect = await operations[operation].run(context);
      if (index === 0 && !step.fault && !step.mood)
        durationsMs.set(operation, performance.now() - beganMs);
      findings.count(`succeeded: ${operation}`);
      return { operation, hasSucceeded: true, effect, instants };
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      const text = `${operation}: ${error.code}: ${error.message}`;
      if (isExpected(error, step, index, hasUsb(step, context.vm)))
        print(`    as expected, ${text}`);
      else this.report(text);
      findings.count('operations that were refused or failed');
      return { operation, hasSucceeded: false, instants };
    }
  }
}

function instantsOf(operation: OperationName, context: Context): (Instant | undefined)[] {
  const { copies, vm, snapshot, testbed } = context;
  if (operation === 'revert') return [copies.snapshots.get(snapshot)];
  const backup = copies.backups.get(copies.coveringBackup(vm) ?? '');
  if (operation === 'replace' || operation === 'liveReplace') return [backup];
  if (operation !== 'cancelledReplace') return [];
  // The restored guest may get further than the former one, whose last round is two before the end of the period.
  testbed.guest.poll();
  const { maxRound } = testbed.guest.period;
  return [backup, { minRound: maxRound - 2, maxRound, disks: [] }];
}

/** Whether the VM asks for a USB device at some time of the step. */
function hasUsb(step: Step, before: VmReply): boolean {
  return asksForUsb(before) || step.operations.includes('addUsb');
}

/** The guest has read what it wrote, has booted only for a reason, and has gone back only to a snapshot or backup. */
function checkGuest(
  { errors, boots, rewinds }: Period,
  step: Step,
  outcomes: Outcome[],
  isTied = false,
): void {
  assert(errors.length === 0, `no-lost-write: ${errors[0]}`);
  const mayBoot =
    step.power === 'off' ||
    step.operations.some(
      (name) => operations[name].boots || (isTied && operations[name].evacuates),
    ) ||
    (step.fault !== undefined && faults[step.fault].boots);
  assert(boots === 0 || mayBoot, 'The guest was restarted');
  const instants = outcomes.flatMap((outcome) => outcome.instants);
  for (const round of rewinds) {
    const fits = (instant?: Instant) =>
      instant !== undefined && round >= instant.minRound && round <= instant.maxRound;
    assert(instants.some(fits), `no-lost-write: the guest has gone back to round ${round}`);
  }
  const hasReverted = outcomes.some(
    ({ operation, hasSucceeded }) =>
      hasSucceeded && ['revert', 'replace', 'liveReplace'].includes(operation),
  );
  assert(rewinds.length > 0 || !hasReverted, 'The revert has not taken the guest back');
}
