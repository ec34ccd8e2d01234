// `vm clone`: checks the request, and passes it to the host that can read the source, where it becomes a task.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { limits, type Timings } from '../../model/limits.ts';
import type { Task } from '../../model/operations/task.ts';
import { deviceDisks, readySnapshot, withHardwareOf } from '../../model/snapshots/chain.ts';
import type { Peer } from '../../peer/peer.ts';
import { failing } from '../../peer/replies.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { StorageCatalog, VmView } from '../../storage/api/storage.ts';
import type { Upgrade } from '../settings/upgrade.ts';
import type { Tasks } from '../tasks/tasks.ts';
import type { VmCreation } from '../vm/create.ts';
import { assertAccessible } from '../vm/in-use.ts';
import { CloneJob, type CloneParts } from './clone-job.ts';
import { planClone } from './clone-plan.ts';
import type { CloneMessages } from './messages.ts';
import type { CloneRequest } from './request.ts';

interface CloningOptions extends CloneParts {
  readonly peer: Peer;
  readonly storage: StorageCatalog;
  readonly creation: Pick<VmCreation, 'check'>;
  readonly tasks: Tasks;
  readonly upgrade: Pick<Upgrade, 'require'>;
  readonly timings: Timings;
}

export class Cloning {
  readonly #options: CloningOptions;
  readonly #peer: TypedPeer<CloneMessages>;
  readonly #jobs = new Set<CloneJob>();

  constructor(options: CloningOptions) {
    this.#options = options;
    this.#peer = typedPeer<CloneMessages>(options.peer);
    this.#peer.on('manager.cloneVm', (_from, { vm, knowledge, request, user }, _payload, reply) => {
      options.storage.importEntries(knowledge);
      this.#begin(vm, request, user).then((task) => reply.ok(task), failing(reply));
    });
  }

  async clone(nameOrId: string, request: CloneRequest, user: string | null): Promise<Task> {
    const { self, storage, views, captures, upgrade, timings } = this.#options;
    upgrade.require(2, 'Cloning a VM');
    await storage.caughtUp(); // a host that has just started may not know that the VM was powered on
    const { vm } = views.find(nameOrId);
    await this.#check(views.find(vm), request);
    const host = captures.hostOf(views.find(vm));
    if (host === self) return this.#begin(vm, request, user);
    const order = { vm, knowledge: storage.exportEntries(vm), request, user };
    return this.#peer.ask(host, 'manager.cloneVm', order, timings.changeTimeoutMs);
  }

  stop(): void {
    const reason = new HoldfastError('stopped', `The daemon of ${this.#options.self} is stopping`);
    for (const job of this.#jobs) job.abort(reason);
  }

  /** Refuses a mistake before the source is frozen or waited for. The task checks again. */
  async #check(view: VmView, request: CloneRequest): Promise<void> {
    const { storage, creation } = this.#options;
    if (view.lifecycle !== 'ready') {
      throw new HoldfastError('conflict', `VM ${view.name} is being created or removed`);
    }
    assertAccessible(view);
    const [other] = storage.vmsNamed(request.name);
    if (other !== undefined) {
      throw new HoldfastError('name-in-use', `There is a VM named ${other.name} already`);
    }
    const spec =
      request.snapshot === undefined
        ? view.spec
        : withHardwareOf(view.spec, readySnapshot(view.spec, request.snapshot));
    const disks = deviceDisks(spec.disks).map((disk) => {
      return { sizeBytes: limits.minDiskBytes, ...disk };
    });
    const { request: wanted, layout } = planClone({ vm: view.vm, spec, disks }, request);
    await creation.check({ ...wanted, layout });
  }

  async #begin(vm: VmId, request: CloneRequest, user: string | null): Promise<Task> {
    const { views, tasks } = this.#options;
    const { name } = views.find(vm);
    const job = new CloneJob(this.#options, vm, request);
    const title = `Clone VM ${name} as ${request.name}`;
    const spec = { kind: 'vm.clone', title, vm: { vm, name }, user, cancel: () => job.cancel() };
    this.#jobs.add(job);
    const { id } = tasks.start({ ...spec, cancelRole: 'operator' }, (task) =>
      job.run(task).finally(() => this.#jobs.delete(job)),
    );
    return tasks.get(id);
  }
}
