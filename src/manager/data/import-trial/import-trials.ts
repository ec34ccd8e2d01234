// `vm import --try`: imports a VM as a temporary copy on a test's private networks, and sees whether its guest comes up.
// One task lasts from the creation of the disks until the copy is removed.

import { asHoldfastError, errorData, errorFrom, HoldfastError } from '../../../model/errors.ts';
import { advise, option } from '../../../model/facts/action.ts';
import type { VmId } from '../../../model/ids.ts';
import { roundSize } from '../../../model/quantities.ts';
import { convertedDevicesText } from '../../../model/snapshots/guest-conversion-text.ts';
import { plainMac } from '../../../model/vm/device-labels/cards.ts';
import type { TrialOptions, TrialOutcome } from '../../../schema/import/trial.ts';
import type { GuestConversionResult } from '../../../schema/vm/guest-conversion.ts';
import { refused } from '../../refused.ts';
import type { VmRequest } from '../../requests.ts';
import type { TaskControl } from '../../services/tasks/registry.ts';
import { importCancelled, type VmImport } from '../../services/vm/import.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { createVm } from '../../vms/definition/create.ts';
import {
  defaultBootTimeoutMs,
  markedTemporary,
  type TemporaryVms,
} from '../../vms/temporary/temporary-vms.ts';
import type { createGuestConversions } from '../snapshots/guest-conversions.ts';
import { isolated } from './isolation.ts';
import { createPortChecks, type PortChecks } from './port-checks.ts';
import { SignsOfLife, trialChecks } from './signs-of-life.ts';

/** After the first answer, the agent, the other cards and the screen get this long to follow. */
const settleMs = 5000;

/** `done` resolves after a trial that had an outcome, good or bad. `abort` ends the trial at any stage. */
export interface TrialImport extends VmImport {
  isRemoved(): boolean;
}

type Conversions = ReturnType<typeof createGuestConversions>;

interface Client {
  readonly user: string | null;
  /** A step begins, after the disks have been written. */
  onProgress(text: string): void;
  onOutcome(outcome: TrialOutcome, png: Uint8Array | null): void;
}

interface Trial extends TrialOptions {
  readonly name: string;
  readonly network: string;
  readonly copy: ReturnType<typeof isolated>;
  readonly signs: SignsOfLife;
  readonly client: Client;
}

export class ImportTrials {
  readonly #context: ManagerContext;
  readonly #temporaryVms: TemporaryVms;
  readonly #conversions: Conversions;
  readonly #portChecks: PortChecks;
  /** Keyed by the name of the copy. */
  readonly #trials = new Map<string, Trial>();

  constructor(context: ManagerContext, temporaryVms: TemporaryVms, conversions: Conversions) {
    this.#context = context;
    this.#temporaryVms = temporaryVms;
    this.#conversions = conversions;
    this.#portChecks = createPortChecks(context);
  }

  /** `begun` resolves when the disks can be written. */
  start(
    request: VmRequest,
    options: TrialOptions,
    client: Client,
  ): { readonly id: string; readonly begun: Promise<TrialImport> } {
    const { tasks, storage } = this.#context;
    const trial = this.#plan(request, options, client);
    const { name, project } = trial.copy.request;
    const [begun, ended] = [Promise.withResolvers<TrialImport>(), Promise.withResolvers<void>()];
    // The client may have gone, or never have got as far as to wait for the end.
    for (const { promise } of [begun, ended]) promise.catch(() => undefined);
    const title = `Try the import of VM ${trial.name}`;
    const spec = {
      kind: 'vm.importTrial',
      title,
      vm: { vm: null, name, project },
      user: client.user,
    };
    this.#trials.set(name, trial);
    const { id, done } = tasks.start({ ...spec, cancelRole: 'operator' }, async (task) => {
      const outcome = await this.#temporaryVms.during(task, async () => {
        const work = await this.#create(trial, task);
        begun.resolve({
          ...work,
          done: ended.promise,
          abort(reason) {
            work.abort(reason);
            task.control.cancel(reason.message);
          },
          isRemoved: () => storage.vm(work.vm) === null,
        });
        return this.#run(trial, work, task);
      });
      ended.resolve();
      if (outcome.error !== null) throw errorFrom(outcome.error);
      return outcome;
    });
    void done
      .catch((error: unknown) => {
        begun.reject(error);
        ended.reject(error);
      })
      .then(() => this.#trials.delete(name));
    return { id, begun: begun.promise };
  }

  #plan(request: VmRequest, options: TrialOptions, client: Client): Trial {
    const context = this.#context;
    const { random, views, self } = context;
    const { name, nics = [] } = request;
    if (nics.length > 0 && context.privateBridges === undefined && !context.isWitness(self)) {
      const text = `The copy's cards need a private network, which ${self} cannot create: its daemon does not run QEMU as root`;
      const hint = advise`Leave the cards out to see its screen and its agent: ${option('networks', '`--map-network none`')}.`;
      throw new HoldfastError('conflict', text, { hint, subjects: [] });
    }
    const { beside, staticIp, convert } = options;
    if (staticIp && !convert) throw refused('trial.staticIp', 'it needs trial.convert');
    const network = beside ? this.#trials.get(views.find(beside).name)?.network : random.id();
    if (network === undefined) throw refused('trial.beside', `${self} runs no trial of ${beside}`);
    const copy = isolated(request, `try-${name.slice(0, 40)}-${random.id().slice(0, 6)}`, network);
    const others = (): Trial[] =>
      [...this.#trials.values()].filter((one) => one.network === network && one.copy !== copy);
    for (const other of others()) assertOtherMacs(copy.request, other);
    const taken = (): string[] => others().flatMap((one) => one.signs.addresses);
    const signs = new SignsOfLife(context, this.#portChecks, trialChecks(request.checks), taken);
    return { ...options, name, network, copy, signs, client };
  }

  async #create({ copy, convert }: Trial, task: TaskControl): Promise<VmImport> {
    const context = this.#context;
    if (convert) await this.#conversions.check();
    const draft = markedTemporary(copy, { host: context.self, task: task.id });
    task.progress('Creating the disks');
    const work = await context.imports.begin((fill) => createVm(context, draft, { fill }));
    task.setVm({ vm: work.vm, name: copy.request.name });
    task.control.onCancel(() => work.abort(importCancelled()));
    return work;
  }

  async #run(trial: Trial, work: VmImport, task: TaskControl): Promise<TrialOutcome> {
    const { tasks, clock } = this.#context;
    const { name, copy, signs, client } = trial;
    const { vm } = work;
    const begunAtMs = clock.now();
    await tasks.during(work.done, () => task.progress(`${roundSize(work.writtenBytes())} written`));
    const { notes, ...verdict } = await this.#boot(trial, vm, task);
    const outcome: TrialOutcome = {
      vm,
      name,
      copy: copy.request.name,
      elapsedMs: Math.round(clock.now() - begunAtMs),
      ...verdict,
      hasAgent: signs.hasAgent,
      cards: signs.cards,
      notes: [...notes, ...copy.notes],
    };
    client.onOutcome(outcome, await this.#temporaryVms.screenshot(vm));
    // The task's warning must name no other VM, which the error of a start may do.
    const error = outcome.error && { ...outcome.error, message: 'It has failed its trial' };
    // Ending the hold early does not change the outcome.
    await this.#temporaryVms
      .hold(task, { vms: [{ name, error }] }, trial.holdMs)
      .catch(() => undefined);
    return outcome;
  }

  /** Resolves with sentences without a full stop. */
  async #convert(vm: VmId, task: TaskControl, { client, staticIp }: Trial): Promise<string[]> {
    const { tasks } = this.#context;
    const begun = await this.#conversions.start(vm, client.user, staticIp && { staticIp });
    task.control.onCancel(() => void tasks.cancel(begun.id).catch(() => undefined));
    let shown = '';
    const result = (await tasks.during(tasks.resultOf(begun), () => {
      const step = tasks.activeOn(vm);
      const text = `Converting the copy: ${step?.progress.text || 'beginning'}`;
      if (step?.id !== begun.id || text === shown) return;
      shown = text;
      task.progress(text);
      client.onProgress(text);
    })) as GuestConversionResult;
    return [convertedDevicesText(result).slice(0, -1), ...result.notes];
  }

  async #boot(
    trial: Trial,
    vm: VmId,
    task: TaskControl,
  ): Promise<Pick<TrialOutcome, 'bootMs' | 'error' | 'notes'>> {
    const { tasks, clock } = this.#context;
    const { signs, client, copy, convert, timeoutMs = defaultBootTimeoutMs } = trial;
    const temporaryVms = this.#temporaryVms;
    let converted: string[] = [];
    let hasStarted = false;
    const onStarted = (): void => {
      hasStarted = true;
    };
    try {
      if (convert) converted = await this.#convert(vm, task, trial);
      client.onProgress(`Booting ${copy.request.name}, and waiting for ${signs.what}`);
      const bootMs = await temporaryVms.boot(vm, task, timeoutMs, onStarted, signs);
      for (const endMs = clock.now() + settleMs; clock.now() < endMs; await tasks.pause()) {
        task.control.assertWanted();
        await signs.isShown(vm, await temporaryVms.answers(vm));
      }
      const { service } = this.#context.views.again(vm);
      if (service?.state === 'unknown')
        throw new HoldfastError('conflict', `A check could not be run: ${service.problem}`, {
          hint: '',
          subjects: [],
        });
      return {
        bootMs,
        error: null,
        notes: [...converted, ...temporaryVms.bootNotes(vm, bootMs), ...signs.notes],
      };
    } catch (cause) {
      task.control.assertWanted();
      const error = errorData(asHoldfastError(cause));
      return { bootMs: null, error, notes: [...converted, ...(hasStarted ? signs.notes : [])] };
    }
  }
}

/** One copy would answer the checks of the other. */
function assertOtherMacs(request: VmRequest, other: Trial): void {
  const cardsOf = ({ nics = [] }: VmRequest): string[] =>
    nics.flatMap(({ bridge, mac }) => (mac ? `${bridge} ${plainMac(mac)}` : []));
  if (!cardsOf(request).some((card) => cardsOf(other.copy.request).includes(card))) return;
  throw refused('nics', `VM ${other.name} has the same MAC address`, 'Try the two separately.');
}
