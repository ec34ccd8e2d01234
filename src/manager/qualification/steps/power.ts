// The step `power`: the leader orders round after round on each device of a host, and counts those that were acknowledged. The
// user pulls the plug. When the machine has booted again, each device must have those rounds.

import { asHoldfastError, isError } from '../../../model/errors.ts';
import { recordKeyOf, type TestedDevice } from '../../../model/qualification/power-record.ts';
import { qualificationLimits } from '../../../model/qualification/steps.ts';
import { counted } from '../../../model/text/counted.ts';
import { roughDuration } from '../../../model/text/rough-duration.ts';
import { pause } from '../../../ports/clock.ts';
import { powerHistory, testedDevice } from '../../records/power-records.ts';
import { type PowerCheck, type PowerOrder, stretched } from '../messages.ts';
import { powerRefusal } from '../plan.ts';
import { type Member, NotRun, type Run } from '../run.ts';

/** Limits the wear to 12 MiB/s while the user walks to the rack. */
const roundMs = 5;
const leastRounds = 8;
const silentAfterMs = 3000;
/** After this time, the kernel of the next boot may be the one that resets a connection. */
const quickestBootMs = 2000;
/** For a drive that is unlocked or mounted after the daemon's start. */
const mountMs = 120_000;

interface Ledger {
  readonly device: Member['devices'][number];
  readonly tested: TestedDevice;
  order: PowerOrder;
  /** When the last acknowledged round was ordered. */
  orderedMs: number;
  heardMs: number;
  state: 'writing' | 'rebooted' | 'failed';
}

const titleOf = ({ row }: Ledger['device']): string => `device ${row.device} of host ${row.host}`;

export async function testPower(run: Run): Promise<void> {
  const { random, clock, settings } = run.context;
  const host = run.members.find(({ name }) => name === run.request.pullPower);
  if (host === undefined || host.isSilent) throw new NotRun('The host does not answer');
  const common = { run: run.task.id, bootId: await run.ask(host, 'qualify.boot', null), rounds: 0 };
  const ledgers = host.devices.flatMap((device): Ledger[] => {
    const { name, problem, fill } = device.view;
    if (problem !== null || fill === 'full') {
      run.skip(`${titleOf(device)} has failed or is full, and was not tested`);
      return [];
    }
    const order = { ...common, device: name, salt: Math.floor(random.next() * 2 ** 31) };
    const tested = testedDevice(settings, host.name, device.view);
    return [{ device, tested, order, orderedMs: 0, heardMs: clock.now(), state: 'writing' }];
  });
  const closedAtMs = watchClosings(run, host);
  let isWanted = true;
  const writers = ledgers.map((ledger) => keepWriting(run, host, ledger, () => isWanted));
  try {
    await untilRebooted(run, host, ledgers);
  } finally {
    [isWanted, run.waitsFor] = [false, null];
    await Promise.all(writers);
  }
  run.progress(`checking the devices of ${host.name}`, 0.8);
  const written = ledgers.filter(({ state }) => state === 'rebooted');
  const hasOutlived = closedAtMs.some((atMs) => isRightAfterWrites(atMs, written));
  await judge(run, host, written, hasOutlived || !written.every(hasBegun));
}

/** Only a running kernel closes a connection, and so shows the end of a daemon that could leave no idle mark. */
function watchClosings({ context }: Run, { name }: Member): readonly number[] {
  const { peers, clock } = context;
  const latestMs = peers.map(() => -Infinity);
  for (const [index, peer] of peers.entries()) {
    peer.onSession((host, _isUp, end) => {
      if (host === name && end === 'closed') latestMs[index] = clock.now();
    });
  }
  return latestMs;
}

function isRightAfterWrites(atMs: number, ledgers: readonly Ledger[]): boolean {
  const afterMs = atMs - Math.max(...ledgers.map(({ orderedMs }) => orderedMs));
  return afterMs >= 0 && afterMs < quickestBootMs;
}

/** A loss counts even if the cut does not. It is recorded at once, because the user may not wait for the other devices. */
async function judge(
  run: Run,
  host: Member,
  ledgers: readonly Ledger[],
  isVoid: boolean,
): Promise<void> {
  const written = ledgers.filter(({ order }) => order.rounds > 0);
  const checking = written.map(async (ledger) => {
    const result = await check(run, host, ledger);
    if (result !== null && result.lostWrites !== 0) await record(run, ledger, result);
    return result;
  });
  await Promise.allSettled(checking);
  const checks = await Promise.all(checking);
  if (isVoid || checks.some((it) => it?.wasIdle)) {
    return run.skip(
      'The cut does not count, because the devices were not being written at that moment. The host was shut down, lost its network or its daemon first, or lost its power too early',
    );
  }
  for (const [index, ledger] of written.entries()) {
    const result = checks[index];
    if (result?.lostWrites === 0) await record(run, ledger, result);
  }
}

const hasBegun = ({ order }: Ledger): boolean => order.rounds >= leastRounds;

/** A round that gets no answer is repeated: the host may only have lost its network or its daemon. */
async function keepWriting(
  run: Run,
  host: Member,
  ledger: Ledger,
  isWanted: () => boolean,
): Promise<void> {
  const { clock } = run.context;
  while (isWanted() && ledger.state === 'writing') {
    try {
      const orderedMs = clock.now();
      const written = run.ask(host, 'qualify.write', ledger.order);
      const [isFlushed] = await Promise.all([written, pause(clock, roundMs)]);
      ledger.heardMs = clock.now();
      if (isFlushed) {
        ledger.order = { ...ledger.order, rounds: ledger.order.rounds + 1 };
        ledger.orderedMs = orderedMs;
      } else ledger.state = 'rebooted';
    } catch (error) {
      if (isError(error, 'disk-error')) {
        ledger.state = 'failed';
        unusable(run, ledger, 'could not be written', error);
      } else await pause(clock, 250);
    }
  }
}

async function untilRebooted(run: Run, host: Member, ledgers: readonly Ledger[]): Promise<void> {
  const { clock, tasks, timings } = run.context;
  const { plugMs, returnMs } = qualificationLimits;
  const beganMs = clock.now();
  for (; ledgers.some(({ state }) => state === 'writing'); await tasks.pause()) {
    run.assertWanted();
    const silentMs = clock.now() - Math.max(...ledgers.map(({ heardMs }) => heardMs));
    if (silentMs > returnMs)
      throw new NotRun(`Host ${host.number} was not back within ${roughDuration(returnMs)}`);
    if (ledgers.some(({ state }) => state === 'rebooted')) continue;
    if (silentMs > stretched(silentAfterMs, timings)) {
      run.waitsFor = 'return';
      run.progress(`${host.name} is silent. Leave it off for 30 s, and power it on`, 0.5);
      continue;
    }
    const refusal = await powerRefusal(run.context, host.name, run.task.id);
    if (refusal !== null) {
      run.explain([refusal]);
      throw new NotRun('A VM has begun to use the host. Do not pull its plug');
    }
    if (clock.now() - beganMs > plugMs)
      throw new NotRun(`The plug was not pulled within ${roughDuration(plugMs)}`);
    if (!ledgers.every((it) => it.state === 'failed' || hasBegun(it))) continue;
    run.waitsFor = 'cut';
    run.progress(`pull all power cords of ${host.name} now`, 0.1);
  }
}

/** A missing file is a loss only if the device is still the same, which the leader may not know right after the boot. */
async function check(run: Run, host: Member, ledger: Ledger): Promise<PowerCheck | null> {
  const { clock, storage, timings } = run.context;
  let result = null as PowerCheck | null;
  let problem: unknown = 'Its test file is gone. Another device may be in its place.';
  let upSinceMs = clock.now();
  const hasAnswered = await run.until(qualificationLimits.returnMs, async () => {
    result = await run.ask(host, 'qualify.check', ledger.order).catch((error: unknown) => {
      if (isError(error, 'unreachable')) upSinceMs = clock.now();
      else problem = error;
      return null;
    });
    const isRead = result !== null && result.lostWrites !== null;
    return isRead || clock.now() - upSinceMs > stretched(mountMs, timings);
  });
  const isSame = storage
    .hosts()
    .flatMap(({ reachable, devices }) => (reachable ? devices : []))
    .some((it) => it.store === ledger.tested.store && it.problem === null);
  if (!hasAnswered) run.skip(`${titleOf(ledger.device)} was not checked: its host has gone again`);
  else if (result !== null && (result.lostWrites !== null || isSame)) return result;
  else unusable(run, ledger, 'could not be read after the cut', problem);
  return null;
}

function unusable(run: Run, { device }: Ledger, what: string, why: unknown): void {
  const { host, device: number } = device.row;
  const text = `${titleOf(device)} ${what}, so it has not passed`;
  const next =
    'Check that it is mounted at boot, and look for errors in `dmesg`. If a power cut has damaged its file system, its drive probably ignores flushes.';
  run.find({ code: 'device-unusable', hosts: [host], device: number, text, next }, why);
}

async function record(run: Run, ledger: Ledger, result: PowerCheck): Promise<void> {
  const { settings, emit } = run.context;
  const { tested, device } = ledger;
  const lost = result.lostWrites ?? result.checkedWrites;
  if (lost > 0) {
    reportLoss(
      run,
      device,
      `${lost} of its last ${result.checkedWrites} flushed writes in the cut`,
    );
    const text = `Device ${device.view.name} of ${tested.host} has lost ${lost} flushed writes in a power test`;
    emit('qualification.writesLost', text, undefined, { id: run.task.id });
  }
  const key = recordKeyOf(tested);
  const before = settings.get('powerTest', key);
  const value = {
    ...tested,
    cuts: (before?.cuts ?? 0) + 1,
    lostWrites: (before?.lostWrites ?? 0) + lost,
  };
  // A turn can fail while the host rejoins. A cancellation must not lose the verdict.
  for (let attempt = 1; ; attempt++) {
    try {
      await settings.change(
        'powerTest',
        (it) => ({ ...value, isAccepted: lost === 0 && it?.isAccepted === true }),
        key,
      );
      break;
    } catch (error) {
      if (attempt === 20)
        return run.failed('A result could not be saved', [], asHoldfastError(error));
      await pause(run.context.clock, 1000);
    }
  }
  const { cuts, lostWrites } = powerHistory(settings, tested);
  if (lost === 0)
    run.note(
      `${titleOf(device)}: no loss in ${lostWrites === 0 ? counted(cuts, 'cut') : 'this cut'}`,
    );
}

function reportLoss(run: Run, device: Ledger['device'], what: string): void {
  run.find({
    code: 'writes-lost',
    step: 'power',
    hosts: [device.row.host],
    device: device.row.device,
    text: `${titleOf(device)} lost ${what}. In a power failure, VMs on it can lose data`,
    next: 'Replace the drive with one that has power-loss protection. Or turn off the write cache of the drive or its controller, test again, and run `holdfast host accept-device`.',
  });
}

/** Every report has the results of all power tests so far, so a drive that lies fails each of them. */
export function reportPowerHistory(run: Run): void {
  const { settings } = run.context;
  for (const { name, devices } of run.members) {
    for (const device of devices) {
      const { view, row } = device;
      const { cuts, lostWrites, open } = powerHistory(settings, testedDevice(settings, name, view));
      Object.assign(row, { cuts, lostWrites, accepted: lostWrites > 0 && open.length === 0 });
      const isReported = run.findings.some(
        (it) => it.code === 'writes-lost' && it.hosts[0] === row.host && it.device === row.device,
      );
      if (open.length > 0 && !isReported)
        reportLoss(run, device, `${counted(lostWrites, 'flushed write')} in an earlier power test`);
    }
  }
}
