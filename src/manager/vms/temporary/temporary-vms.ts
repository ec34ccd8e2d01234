// Temporary VMs: isolated copies that a task boots to see whether they work, and that go when the task does.
//
//     temporaryVms.during(task, async () => {
//       const vm = await createCopy(context, asTemporary(copy, owner), control, fill);
//       return temporaryVms.boot(vm, task, timeoutMs);
//     });

import { HoldfastError } from '../../../model/errors.ts';
import { advise, option } from '../../../model/facts/action.ts';
import type { VmId } from '../../../model/ids.ts';
import { isOnTestNetwork } from '../../../model/network/private-networks.ts';
import { succeeds } from '../../../model/primitives/succeeds.ts';
import { formatDuration } from '../../../model/quantities.ts';
import { isCommandCheck } from '../../../model/vm/service-checks.ts';
import { hasChecks } from '../../../model/vm/settings/values.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import type { Outcome } from '../../../schema/standby/promotion.ts';
import {
  ownerKey,
  type TemporaryMark,
  temporaryMarks,
  temporaryService,
} from '../../services/records/temporary.ts';
import type { TaskControl } from '../../services/tasks/registry.ts';
import type { ManagerContext } from '../../shared-context.ts';
import type { Consoles } from '../console/consoles.ts';
import { chunkBytes } from '../console/rpc.ts';
import type { VmCopy } from '../definition/copy.ts';
import type { Draft } from '../definition/create.ts';
import { keeps } from '../definition/origins.ts';
import type { Group, Member } from '../group/group.ts';
import type { GuestAgents } from '../guest-agent/guest-agents.ts';
import { Sweeper } from './sweeper.ts';

export const defaultBootTimeoutMs = 600_000;
const pingMs = 1000;
/** For this long, a task tries to remove its VMs itself. */
const removalMs = 20_000;
const maxScreenshotBytes = 16 * 2 ** 20;

interface GuestAccess {
  readonly consoles: Consoles;
  readonly guestAgents: GuestAgents;
}

/** What shows that a guest has booted. */
export interface BootSign {
  /** Completes "waiting for". */
  readonly what: string;
  isShown(vm: VmId, hasAgent: boolean): boolean | Promise<boolean>;
  overdue(timeoutMs: number, spec: VmSpec): HoldfastError;
}

const agentAnswers: BootSign = {
  what: 'its guest agent',
  isShown: (_vm, hasAgent) => hasAgent,
  overdue(timeoutMs, spec) {
    const without = isOnTestNetwork(spec) ? 'DHCP or a gateway' : 'a network';
    const text = `The guest agent has not answered within ${formatDuration(timeoutMs)}`;
    return new HoldfastError('timeout', text, {
      hint: advise`The guest must start qemu-guest-agent without ${without}. A slow one needs a longer ${option('timeoutMs', '--timeout')}.`,
    });
  },
};

export function asTemporary(copy: VmCopy, owner: TemporaryMark): VmCopy {
  const { origin } = copy;
  // It comes with the identity of the source, and would keep the VM from being removed.
  const { removalLock: _, ...request } = copy.request;
  if (keeps(origin, 'networks') || request.disks.some(({ path, image }) => path ?? image))
    throw new HoldfastError('internal', 'A temporary VM must not use an existing network or disk');
  if (keeps(origin, 'identity') && !isOnTestNetwork(request))
    throw new HoldfastError('internal', 'A temporary VM must not have the identity of another');
  return { ...copy, ...markedTemporary({ origin, request }, owner) };
}

export function markedTemporary({ origin, request }: Draft, owner: TemporaryMark): Draft {
  const description = `Temporary: it is removed when task ${owner.task} ends.`;
  return {
    origin,
    request: { ...request, description },
    mark: [temporaryService, ownerKey, owner],
  };
}

export class TemporaryVms {
  readonly #context: ManagerContext;
  readonly #guests: GuestAccess;
  readonly #activeTasks = new Set<string>();
  readonly #sweeper: Sweeper;

  constructor(context: ManagerContext, guests: GuestAccess) {
    this.#context = context;
    this.#guests = guests;
    this.#sweeper = new Sweeper(context, this.#activeTasks);
  }

  /** All VMs that `work` creates with a mark of this task are removed when it settles, or when this host dies. */
  async during<Result>(task: TaskControl, work: () => Promise<Result>): Promise<Result> {
    this.#activeTasks.add(task.id);
    try {
      return await work();
    } finally {
      await this.#removeAll(task).finally(() => this.#activeTasks.delete(task.id));
    }
  }

  /** Starts the VM, and resolves with the time until its guest answered and its checks passed. After a timeout the guest still runs. */
  async boot(
    vm: VmId,
    task: TaskControl,
    timeoutMs: number,
    onStarted = () => {},
    sign = agentAnswers,
  ): Promise<number> {
    const { power, views, clock, tasks } = this.#context;
    task.control.assertWanted();
    task.progress(`Booting ${views.find(vm).name}, and waiting for ${sign.what}`);
    const { epoch } = await power.start(vm);
    onStarted();
    const startedAtMs = clock.now();
    while (!(await sign.isShown(vm, await this.answers(vm)))) {
      task.control.assertWanted();
      const { lock, spec } = views.find(vm);
      if (lock.holder === null && lock.epoch >= epoch) {
        throw new HoldfastError('not-running', 'The guest has stopped before its agent answered', {
          hint: '',
        });
      }
      if (clock.now() - startedAtMs >= timeoutMs) throw sign.overdue(timeoutMs, spec);
      await tasks.pause();
    }
    await this.#untilServing(vm, task, startedAtMs + timeoutMs);
    return Math.round(clock.now() - startedAtMs);
  }

  /** Like `boot`, for the copy of one VM of a group: after those that it starts after, and those of a higher priority. */
  async bootInOrder<Vm extends Member>(
    vm: VmId,
    group: Group<Vm>,
    source: Vm,
    timeoutMs: number,
  ): Promise<number> {
    await group.awaitDependencies(source, () => true);
    return this.boot(vm, group.task, timeoutMs, await group.awaitPriority(source));
  }

  /** What a booted copy has proved, as sentences without a full stop. `checks` are those of its source. */
  bootNotes(vm: VmId, bootMs: number, checks: readonly string[] = []): string[] {
    const { spec, service } = this.#context.views.again(vm);
    const isServing = service?.state === 'serving';
    const passed = isServing ? 'Its service checks passed' : 'Its guest answered';
    const skipped = checks.filter((check) => !isServing || !spec.checks?.includes(check));
    const isUnreachable = isOnTestNetwork(spec) && !skipped.every(isCommandCheck);
    const why = isUnreachable
      ? ': the host makes tcp and http checks, and has no way into a private network'
      : '';
    return [
      `${passed} ${Math.ceil(bootMs / 1000)} s after its start`,
      ...(skipped.length > 0
        ? [`${skipped.length} of its service checks could not be run${why}`]
        : []),
    ];
  }

  /** Leaves the task's VMs running for people to look at. They learn the outcomes now, and may cancel the rest. */
  async hold(
    task: TaskControl,
    { vms }: { readonly vms: readonly Pick<Outcome, 'name' | 'error'>[] },
    holdMs = 0,
  ): Promise<void> {
    const { clock, tasks } = this.#context;
    if (holdMs === 0) return;
    const failures = vms.flatMap(({ name, error }) => (error ? `${name}: ${error.message}` : []));
    for (const failure of failures) task.warn(failure);
    const passed = `${vms.length - failures.length} of ${vms.length} passed`;
    task.progress(`${passed}; keeping the temporary VMs for ${formatDuration(holdMs)}`);
    for (const endMs = clock.now() + holdMs; clock.now() < endMs; await tasks.pause())
      task.control.assertWanted();
  }

  async #untilServing(vm: VmId, task: TaskControl, deadlineMs: number): Promise<void> {
    const { views, clock, tasks } = this.#context;
    for (;;) {
      const { name, spec, service, power } = views.again(vm);
      if (!hasChecks(spec) || service?.state === 'serving') return;
      const problem = service?.problem ?? `it is ${power}`;
      if (service?.state === 'unknown') return task.warn(`Its service was not checked: ${problem}`);
      if (service?.state === 'failing' || power === 'off' || clock.now() >= deadlineMs) {
        const where = isOnTestNetwork(spec) ? "with only the test's VMs" : 'without a network';
        throw new HoldfastError('timeout', `The guest has booted, but is not serving: ${problem}`, {
          hint: advise`The check must pass ${where}, within its grace period and ${option('timeoutMs', '--timeout')}.`,
        });
      }
      task.control.assertWanted();
      task.progress(`Waiting for the service checks of ${name}`);
      await tasks.pause();
    }
  }

  /** A PNG file; null if the guest has no display, or no longer runs. */
  async screenshot(vm: VmId): Promise<Uint8Array | null> {
    const channel = await this.#guests.consoles.open(vm, 'screenshot').catch(() => null);
    if (channel === null) return null;
    const png = new Uint8Array(maxScreenshotBytes);
    try {
      for (let length = 0; ;) {
        const bytes = await channel.read(chunkBytes);
        if (bytes === null) return png.slice(0, length);
        png.set(bytes, length); // throws if it is too large
        length += bytes.length;
      }
    } catch {
      return null;
    } finally {
      channel.close();
    }
  }

  /** The guest of a boot image has heartbeats in place of an agent. */
  async answers(vm: VmId): Promise<boolean> {
    const { spec, ready } = this.#context.views.again(vm);
    if (spec.boot !== 'disk' && ready) return true;
    return succeeds(this.#guests.guestAgents.ping(vm, pingMs));
  }

  async #removeAll(task: TaskControl): Promise<void> {
    const { storage, clock, tasks } = this.#context;
    for (const [vm, mark] of temporaryMarks(storage)) {
      if (mark.task !== task.id) continue;
      task.progress('Removing the temporary VM');
      const deadlineMs = clock.now() + removalMs;
      while (!(await this.#sweeper.remove(vm)) && clock.now() < deadlineMs) await tasks.pause();
      const left = storage.vm(vm);
      if (left !== null)
        task.warn(`The temporary VM ${left.name} will be removed as soon as it can be`);
    }
  }
}
