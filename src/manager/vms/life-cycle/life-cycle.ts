// The requests that create, show, change, power and remove a VM. They take its name or id, and throw `unknown-vm`.

import { HoldfastError } from '../../../model/errors.ts';
import { readRestartReason, restartKey } from '../../../model/ha/restart.ts';
import type { VmId } from '../../../model/ids.ts';
import { hostSourcesOf } from '../../../model/images/image.ts';
import { isDisarmed } from '../../../model/settings/settings.ts';
import { tooManyVmsText } from '../../../model/size-warnings.ts';
import { type Boot, runnerService } from '../../../model/vm/vm.ts';
import { collect, inSlices } from '../../../ports/slices.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { createVmControl } from '../../cluster/power/control.ts';
import { servePowerRequests } from '../../cluster/power/power-server.ts';
import { sortedByName } from '../../name-order.ts';
import type { VmDetail } from '../../replies.ts';
import type { VmRequest } from '../../requests.ts';
import { runThere } from '../../services/forward/forwarding.ts';
import type { ImageTask } from '../../services/images/sources.ts';
import { specCheck, type VmCondition } from '../../services/vm/condition.ts';
import { absentPathWarningOf, fenceWarningOf } from '../../services/vm/former-guests.ts';
import { finishedImport } from '../../services/vm/import.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import { warned } from '../../services/vm/info.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { sizeWarningOf } from '../../size-warning.ts';
import { setBoot } from '../definition/change.ts';
import { createVm, requested } from '../definition/create.ts';
import { hasParts } from '../definition/partial-change.ts';
import { assertObjectDisk } from '../definition/spec.ts';
import { IdempotentCreation, keyReused } from './idempotency.ts';
import { createLiveChanges } from './live-change.ts';
import { removalRequests } from './removal.ts';
import { importResumably } from './resumable-import.ts';
import { routedShow, routedStop } from './routing.ts';
import { createSuspension } from './suspension.ts';
import { beginWithImages, complete } from './with-images.ts';

export function createVmRequests(context: ManagerContext) {
  const { clock, views } = context;
  const { routed } = context.forwarding;
  const control = createVmControl(context);
  const live = createLiveChanges(context, control);
  const power = createSuspension(context);
  const detail = (vm: string) => detailOf(context, views.find(vm));
  const changeVm = routed('changeVm', live.changeVm);
  const { survivals } = context;
  servePowerRequests(context);

  /** Returns the VM as it is after the work. */
  async function after(
    nameOrId: string,
    work: (view: VmView) => Promise<unknown>,
  ): Promise<VmInfo> {
    const view = views.find(nameOrId);
    await work(view);
    return views.again(view.vm);
  }

  return {
    ...creationRequests(context),
    vms: () => sortedByName(views.infos()),
    /** In no order, for a caller that pauses in between. */
    eachVm: () => views.eachInfo(),
    /** Like `vms` with each VM's `survival`, and other work runs in between. */
    listVms: async () =>
      survivals.addToAll(sortedByName(await inSlices(clock, collect(views.eachInfo())))),
    vm: detail,
    /** Like `vm`, but answered by a host that reaches the VM's objects if this one does not. */
    showVm: routedShow(context, (vm) => survivals.addTo(detail(vm))),
    startVm: routed('startVm', power.start),
    stopVm: routedStop(context, power.stop),
    suspendVm: routed('suspendVm', power.suspend),
    /** Shuts the guest down and starts the VM again, so that pending changes take effect. */
    rebootVm: routed('rebootVm', (vm) => after(vm, (view) => control(view, 'reboot'))),
    resetVm: routed('resetVm', (vm) => after(vm, (view) => control(view, 'reset'))),
    changeVm: async (...[vm, change, ...condition]: Parameters<typeof changeVm>) => {
      if (hasParts(change) && context.forwarding.proxies.mayHelp([vm]))
        context.upgrade.require('partialChange');
      return changeVm(vm, change, ...condition);
    },
    setCdromEjected: routed('setCdromEjected', live.setCdromEjected),
    setBoot: routed('setBoot', (vm, boot: Boot, condition?: VmCondition) =>
      after(vm, (view) => setBoot(context, view, boot, condition)),
    ),
    setRequired: routed('setRequired', setRequired.bind(null, context)),
    ...removalRequests(context),
  };
}

function creationRequests(context: ManagerContext) {
  const { storage, views, forwarding } = context;
  const keys = new IdempotentCreation(storage);
  function again(vm: VmId, pathWarning: string | null = null): VmInfo {
    const texts = [sizeWarningOf(storage, vm), tooManyVmsText(storage.vmIds().length), pathWarning];
    return texts.reduce(
      (info, text) => (text === null ? info : warned(info, text, [])),
      views.again(vm),
    );
  }
  async function created(vm: VmId): Promise<VmInfo> {
    const { spec } = views.find(vm);
    // The locks of a path that is missing are not known.
    return again(vm, absentPathWarningOf(context, spec) ?? (await fenceWarningOf(context, spec)));
  }
  /** A retry does not follow its VM into another project. */
  function replayed({ project }: VmRequest, vm: VmId): VmId {
    if (project !== undefined && project !== storage.vm(vm)?.spec.project) throw keyReused();
    return vm;
  }
  const create = (request: VmRequest) =>
    keys.once(
      request.idempotency,
      async () => created(await createVm(context, requested(request))),
      (vm) => again(replayed(request, vm)),
    );
  const createOn = forwarding.offer('createVm', create);
  const importVm = (request: VmRequest, task?: ImageTask) =>
    keys
      .once(
        request.idempotency,
        () =>
          request.source === undefined
            ? beginWithImages(context, request, task)
            : importResumably(context, request, request.source),
        (vm) => finishedImport(replayed(request, vm)),
      )
      .catch(async (error: HoldfastError) => {
        throw runThere(error, await forwarding.creatorAfter(error, request));
      });
  async function createWithImages(request: VmRequest, task?: ImageTask): Promise<VmInfo> {
    const work = await importVm(request, task);
    await complete(work, task);
    return created(work.vm);
  }
  return {
    createVm(request: VmRequest, task?: ImageTask) {
      if (hostSourcesOf(request).size > 0) return createWithImages(request, task);
      return create(request).catch(async (error: unknown) =>
        createOn(await forwarding.creatorAfter(error, request), request),
      );
    },
    /** Begins to create a VM whose disks the caller fills, on this machine. Resolves when they can be written. */
    importVm,
    /** The reply to an import that has ended. */
    importedVm: again,
  };
}

/** Sets whether the VM needs this disk to be started and to be accessible. */
async function setRequired(
  { storage, views }: ManagerContext,
  nameOrId: string,
  disk: string,
  required: boolean,
  condition?: VmCondition,
): Promise<VmInfo> {
  const view = views.find(nameOrId);
  assertObjectDisk(view, disk);
  await storage.changeSpec(view.vm, { disk, required }, specCheck(view.vm, condition), 'operation');
  return views.again(view.vm);
}

function detailOf({ storage, views, settings, clock }: ManagerContext, view: VmView): VmDetail {
  const { values } = storage.getMetadata(runnerService, restartKey, [view.vm]);
  const restart = readRestartReason(values[0]?.value);
  const vm = views.info(view);
  const isAtRisk = vm.protection.status === 'protected' && isDisarmed(settings, clock.wallTime());
  const note = vm.note ?? (isAtRisk ? 'HA is disarmed, and would not restart it' : null);
  return { ...vm, note, restart, objects: storage.objects(view.vm) };
}
