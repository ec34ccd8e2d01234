// `cluster qualify`: leads a run as a task, and finds the reports of all hosts. See
// docs/internals/protocols/qualification.md.

import { HoldfastError } from '../../../model/errors.ts';
import { succeeds } from '../../../model/primitives/succeeds.ts';
import { recordKeyOf } from '../../../model/qualification/power-record.ts';
import { qualificationKind, type StepName } from '../../../model/qualification/steps.ts';
import type { SettingWrite } from '../../../model/settings/settings.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import { within } from '../../../ports/clock.ts';
import type {
  Qualification,
  QualificationList,
  QualificationRequest,
  QualificationSummary,
} from '../../../schema/cluster/qualification.ts';
import type { Task } from '../../../schema/tasks.ts';
import { powerHistory, testedDevice } from '../../services/records/power-records.ts';
import { hostOfTask, type TaskControl } from '../../services/tasks/registry.ts';
import type { ManagerContext } from '../../shared-context.ts';
import type { Consoles } from '../../vms/console/consoles.ts';
import type { TemporaryVms } from '../../vms/temporary/temporary-vms.ts';
import { findDevice } from '../device-drains.ts';
import type { Drills } from '../drill/drills.ts';
import { Archive } from './archive.ts';
import { type QualificationMessages, silenceMs } from './messages.ts';
import { Participant } from './participant/participant.ts';
import { assertPossible, rivalRefusal, stepsOf } from './plan.ts';
import { Run } from './run.ts';
import { backUpAndCompare } from './steps/backup.ts';
import { runDoctor } from './steps/doctor.ts';
import { drillEachHost } from './steps/drills.ts';
import { migrateAround, removeSnapshot, type Snapshots, startGuests } from './steps/guests.ts';
import { takeInventory } from './steps/inventory.ts';
import { measureLinks } from './steps/links.ts';
import { runLoad } from './steps/load.ts';
import { probeNetworks } from './steps/networks.ts';
import { testPower } from './steps/power.ts';
import { reportPowerHistory } from './steps/power-verdicts.ts';
import { measureDevices, measureProcessors } from './steps/speeds.ts';
import { TestGuests } from './test-guests.ts';

interface Features {
  readonly consoles: Consoles;
  readonly temporaryVms: TemporaryVms;
  readonly snapshots: Snapshots;
  readonly drills: Drills;
}

function summaryOf({ id, user, report }: Qualification): QualificationSummary {
  const { outcome, startedAt, findings } = report;
  const failures = findings.filter(({ severity }) => severity === 'failed').length;
  const steps = report.steps.flatMap(({ step, wanted }) => (wanted ? step : []));
  return { id, user, outcome, startedAt, steps, failures, warnings: findings.length - failures };
}

export class Qualifications {
  readonly #context: ManagerContext;
  readonly #features: Features;
  readonly #network: AnyNetwork<QualificationMessages>;
  readonly #archive: Archive;
  #active: Run | null = null;

  constructor(context: ManagerContext, features: Features) {
    this.#context = context;
    this.#features = features;
    this.#archive = new Archive(context);
    this.#network = new AnyNetwork(context.peers);
    const { serve } = this.#network;
    serve('qualify.active', () => this.#active?.task.id ?? null);
    serve('qualify.list', async () => (await this.#own()).map(summaryOf));
    serve('qualify.get', async ({ id }) => (await this.#own()).find((it) => it.id === id) ?? null);
    if (context.machineTests) new Participant(context, context.machineTests).serve();
    context.onStop(() => this.#active?.task.control.cancel('The daemon is stopping'));
  }

  async start(
    request: QualificationRequest,
    user: string | null,
  ): Promise<Task<QualificationSummary>> {
    const context = this.#context;
    const wanted = stepsOf(request);
    await assertPossible(context, request);
    const { tasks, rivals } = context;
    const spec = { kind: qualificationKind, title: 'Qualify the cluster', user };
    const lead = (task: TaskControl): Promise<QualificationSummary> => {
      const cancel = (to: string) =>
        task.control.cancel(`The qualification has given way to ${to}`);
      this.#active = new Run(context, task, { request, wanted, user });
      return rivals.givingWay('qualification', cancel, this.#lead(this.#active)).finally(() => {
        this.#active = null;
      });
    };
    return tasks.stateOf(
      await rivals.begin({ kind: 'qualification' }, rivalRefusal, () => tasks.start(spec, lead)),
    );
  }

  async list(): Promise<QualificationList> {
    const { members, timings } = this.#context;
    const missing: string[] = [];
    const lists = members().map((host) =>
      this.#network.ask(host, 'qualify.list', null, silenceMs(timings)).catch(() => {
        missing.push(host);
        return [];
      }),
    );
    const all = (await Promise.all(lists)).flat().sort((a, b) => b.startedAt - a.startedAt);
    return { qualifications: all, missing: missing.sort() };
  }

  async get(id: string): Promise<Qualification> {
    const { members, timings } = this.#context;
    const host = members().find((it) => it === hostOfTask(id));
    const found =
      host && (await this.#network.ask(host, 'qualify.get', { id }, silenceMs(timings)));
    if (found) return found;
    const hint = 'See `holdfast cluster qualify list`.';
    throw new HoldfastError('unknown-task', `There is no qualification ${id}`, { hint });
  }

  /** Ends the warning about a device that has lost flushed writes, until it loses more. */
  async acceptDevice(hostName: string, name: string): Promise<SettingWrite> {
    const { settings, emit } = this.#context;
    const { host, ...device } = findDevice(this.#context, hostName, name);
    return settings.edit(async (set) => {
      let written: SettingWrite | null = null;
      for (const record of powerHistory(settings, testedDevice(settings, host, device)).open)
        written = await set(
          'powerTest',
          { ...record, isAccepted: true, isUnread: false },
          recordKeyOf(record),
        );
      const title = `Device ${device.name} of ${host}`;
      if (written === null)
        throw new HoldfastError('conflict', `${title} has no lost writes to accept`, { hint: '' });
      emit('qualification.lossAccepted', `${title} is accepted, although it has lost writes`);
      return written;
    });
  }

  async #own(): Promise<Qualification[]> {
    const active = this.#active?.result('running');
    const ended = (await this.#archive.all()).filter(({ id }) => id !== active?.id);
    return active ? [active, ...ended] : ended;
  }

  async #lead(run: Run): Promise<QualificationSummary> {
    const { emit, members, timings } = this.#context;
    const { id, control } = run.task;
    emit('qualification.started', 'A qualification of the cluster has begun', undefined, { id });
    const [work] = await Promise.allSettled([this.#takeSteps(run)]);
    reportPowerHistory(run);
    await Promise.allSettled(
      members().map((it) => this.#network.ask(it, 'qualify.end', { run: id }, silenceMs(timings))),
    );
    const ending =
      control.cancellation?.details?.kind === 'cancelled-by-user' ? 'cancelled' : 'interrupted';
    const result = run.result(work.status === 'rejected' ? ending : undefined);
    const { outcome } = result.report;
    if (outcome === 'failed' || outcome === 'incomplete')
      run.task.warn('The cluster has not passed');
    if (!(await this.#save(result))) run.task.warn('The report could not be saved');
    const text = `The qualification of the cluster has ended: ${outcome}`;
    emit('qualification.ended', text, undefined, { id, outcome });
    if (work.status === 'rejected') throw work.reason;
    return summaryOf(result);
  }

  async #takeSteps(run: Run): Promise<void> {
    const { consoles, temporaryVms, snapshots, drills } = this.#features;
    const guests = new TestGuests(run, consoles);
    const take = async (step: StepName, work: (it: Run, all: TestGuests) => Promise<void>) => {
      if (!run.wants(step)) return;
      await run.take(step, async () => {
        await this.#save(run.result('interrupted')); // what remains if this host dies
        await work(run, guests);
      });
    };
    await takeInventory(run);
    await take('links', measureLinks);
    await take('devices', measureDevices);
    await take('processors', measureProcessors);
    await take('networks', probeNetworks);
    await take('doctor', runDoctor);
    await temporaryVms.during(run.task, async () => {
      await take('guests', startGuests);
      await take('migration', migrateAround);
      await take('snapshot', () => removeSnapshot(run, guests, snapshots));
      await take('backup', backUpAndCompare);
      await take('load', runLoad);
      await take('drills', () => drillEachHost(run, guests, drills));
    });
    await take('power', testPower);
  }

  /** A full or hung drive must not end the run that is to find it. */
  async #save(result: Qualification): Promise<boolean> {
    const { clock, timings } = this.#context;
    const saving = succeeds(this.#archive.save(result));
    return (await within(clock, silenceMs(timings), saving)) === true;
  }
}
