// Has a chosen host restore one VM. That host fills the VM only after this one has its record, so an attempt whose host falls
// silent has either left a record that shows its outcome, or can never succeed. See docs/internals/protocols/cluster-restore.md.

import {
  asHoldfastError,
  errorData,
  errorFrom,
  HoldfastError,
  isError,
} from '../../../../model/errors.ts';
import type { HostId, VmId } from '../../../../model/ids.ts';
import type { Control } from '../../../../model/operations/control.ts';
import { AnyNetwork } from '../../../../peer/any-network.ts';
import type { RestoreTaskResult } from '../../../../schema/backup/results.ts';
import type { Task } from '../../../../schema/tasks.ts';
import { requireRepositories } from '../../../services/repositories/requests.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import type { RepositorySample, RestoreMessages } from './messages.ts';
import type { NewVmRestores, Order } from './new-vm.ts';

/** A share may take long to answer, so only the silence of a host is limited. */
const keepaliveMs = 1000;
const silenceTimeoutMs = 5000;

type Body<Name extends keyof RestoreMessages> = RestoreMessages[Name]['request'];

export interface Attempt {
  readonly host: HostId;
  readonly order: Order;
  readonly user: string | null;
  readonly control: Control;
  /** The VM and its empty disks are in this host's directory. */
  onCreated(vm: VmId): void;
  onState(task: Task): void;
}

export type Delegation = ReturnType<typeof createDelegation>;

export function createDelegation(context: ManagerContext, restores: NewVmRestores) {
  const { self, storage, tasks, random } = context;
  /** The attempts that this host has not given up, by their ids. */
  const open = new Map<string, Attempt>();
  const network = new AnyNetwork<RestoreMessages>(context.peers);
  network.serve('restore.probe', (sample) => probe(sample), { keepaliveMs });
  network.serve('restore.begin', (body, { from }) => begin(body, from), {
    keepaliveMs,
  });
  network.serve('restore.created', async (body) => created(body));

  /** On one network only, because the request must not be repeated. */
  async function send(host: HostId, body: Body<'restore.begin'>) {
    if (host === self) return begin(body, host);
    const peer = network.peers.find((one) => one.isConnected(host));
    if (peer === undefined) throw new HoldfastError('unreachable', `${host} does not answer`);
    return peer.ask(host, 'restore.begin', body, silenceTimeoutMs);
  }

  async function probe({ at, repositoryId, backup }: RepositorySample) {
    try {
      const repositories = requireRepositories(context);
      const { id } = await repositories.open(at, { create: false });
      if (id !== repositoryId) return { problem: `has another repository at ${at.path}` };
      await repositories.read(at, backup);
      return { problem: null };
    } catch (error) {
      // That is the fault of one backup, and its restore reports it.
      if (isError(error, 'backup-damaged') || isError(error, 'unknown-backup'))
        return { problem: null };
      return { problem: `cannot read the repository: ${asHoldfastError(error).message}` };
    }
  }

  function begin({ attempt, order, user }: Body<'restore.begin'>, from: HostId) {
    const beforeFill = async (vm: VmId): Promise<void> => {
      const body = { attempt, vm, entries: storage.exportEntries(vm) };
      const isWanted = await (from === self
        ? created(body)
        : network.ask(from, 'restore.created', body, silenceTimeoutMs));
      if (!isWanted) throw new HoldfastError('stopped', `${from} has given this restore up`);
    };
    return restores.beginHere({ ...order, beforeFill }, user).then(
      (value) => ({ value }),
      (error: unknown) => ({ error: errorData(error) }),
    );
  }

  function created({ attempt: id, vm, entries }: Body<'restore.created'>): boolean {
    const attempt = open.get(id);
    if (attempt === undefined || attempt.control.cancellation !== null) return false;
    storage.importEntries(entries);
    attempt.onCreated(vm);
    return true;
  }

  return {
    /** Why the host cannot restore from the repository, as a clause that follows its name; null if it can. */
    async problemOf(host: HostId, sample: RepositorySample): Promise<string | null> {
      try {
        const { problem } = await (host === self
          ? probe(sample)
          : network.ask(host, 'restore.probe', sample, silenceTimeoutMs));
        return problem;
      } catch {
        return 'does not answer';
      }
    },

    /** After an error, the VM that `onCreated` has named may still become ready. No other VM can. */
    async run(attempt: Attempt): Promise<RestoreTaskResult> {
      const { host, order, user, control } = attempt;
      const id = random.id();
      open.set(id, attempt);
      try {
        const begun = await send(host, { attempt: id, order, user });
        if ('error' in begun) throw errorFrom(begun.error);
        const result = await tasks.resultOf(begun.value, (task) => {
          attempt.onState(task);
          // It may have ended, or be past its final step. A request that is lost is repeated.
          if (control.cancellation !== null) void tasks.cancel(task.id).catch(() => undefined);
        });
        return result as RestoreTaskResult;
      } finally {
        open.delete(id);
      }
    },
  };
}
