// Recovers a VM that has lost more hosts than its policy tolerates, as a new VM: same definition, new id, and disks that
// are copies of the surviving components. The original is only read. Nothing overrides its quorum, so it stays valid if
// its hosts come back, and the new VM is an ordinary import, which leaves nothing if it fails.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { withAffinityAmong } from '../../model/ha/affinity.ts';
import { Control } from '../../model/operations/control.ts';
import { diskSettingsOf } from '../../model/vm/disk-settings.ts';
import { efivarsName, isFirmwareState } from '../../model/vm/firmware.ts';
import {
  cdromOf,
  hardDisks,
  objectDisks,
  pathDisks,
  rbdDisks,
  type VmSpec,
} from '../../model/vm/vm.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import type { RecoveryRequestBody, SurvivorsReply } from '../../schema/vm/recover.ts';
import type { SalvagedDisk, VmSurvey, VmView } from '../../storage/api/storage.ts';
import { keptCard, renewedCard } from '../cards/copies.ts';
import { sameRequest } from '../clone/same-request.ts';
import type { ManagerContext } from '../context/manager.ts';
import { deviceCounts, withKnownPools } from '../pools/copies.ts';
import type { RecoveredVm } from '../replies.ts';
import type { VmRequest } from '../requests.ts';
import { cancellableFill } from '../tasks/cancellable-fill.ts';
import { renumberedBootOrder } from './devices/machine.ts';

export function createVmRecoverer(context: ManagerContext) {
  const { storage, runner, views, imports, creation } = context;

  function refusalFor(view: VmView, { disks, outdatedHosts }: VmSurvey): string | null {
    const { vm, name, lifecycle, accessible } = view;
    if (lifecycle !== 'ready') return `VM ${name} is being created or removed`;
    if (accessible.accessible && storage.objects(vm).every((one) => one.accessible.accessible)) {
      return `VM ${name} is accessible and needs no recovery`;
    }
    const place = views.running(view);
    if (place?.guest.state === 'running') {
      return `VM ${name} is running on ${place.host}, and a copy would duplicate it; stop it first`;
    }
    const [image] = rbdDisks(view.spec.disks);
    const hasDisks = objectDisks(view.spec.disks).some((disk) => !isFirmwareState(disk));
    if (!hasDisks && image !== undefined) {
      return `The disks of VM ${name} are on Ceph; remove the VM once its lost hosts are removed, and run \`holdfast vm recover --from ${image.storage}\``;
    }
    if (!hasDisks) return `VM ${name} has only disks on shared storage`;
    if (outdatedHosts.length > 0) {
      return `Some data of VM ${name} is only on hosts whose release cannot recover disks; upgrade ${outdatedHosts.join(', ')}`;
    }
    if (disks.some(({ state }) => state !== 'lost')) return null;
    return `No reachable host has any data of VM ${name}`;
  }

  async function examine(
    nameOrId: string,
  ): Promise<{ survivors: SurvivorsReply; survey: VmSurvey }> {
    await storage.caughtUp();
    const { vm } = views.find(nameOrId);
    const survey = await storage.surveyDisks(vm);
    const view = views.find(vm);
    const omittedPaths = [
      ...pathDisks(view.spec.disks).map(({ path }) => path),
      ...rbdDisks(view.spec.disks).map(({ storage, image }) => `rbd:${storage}/${image}`),
    ];
    const refusal = refusalFor(view, survey);
    return {
      survivors: { vm, name: view.name, refusal, disks: survey.disks, omittedPaths },
      survey,
    };
  }

  async function recoverVm(
    nameOrId: string,
    wanted: RecoveryRequestBody,
    control = new Control(),
  ): Promise<RecoveredVm> {
    const { survivors, survey } = await examine(nameOrId);
    const { vm, name, refusal } = survivors;
    if (refusal !== null) throw new HoldfastError('conflict', refusal);
    if (!wanted.acceptDataLoss) {
      const text = `acceptDataLoss: a recovered VM may lack writes that ${name} had flushed, so this must be true`;
      throw new HoldfastError('bad-request', text);
    }
    const spec = withAffinityAmong(views.find(vm).spec, context.members());
    const notes: string[] = [];
    const counts = deviceCounts(context.settings);
    const request = withKnownPools(requestLike(spec, survey, wanted), counts, notes);
    const work = await imports.begin((fill) =>
      creation.create({ ...request, isCopy: true }, fill, survey.overcommitted),
    );
    let isOver = false;
    let disks: readonly SalvagedDisk[] = [];
    const salvage = cancellableFill(request.name, control, async () => {
      disks = await storage.salvageDisks(
        vm,
        work.vm,
        survey.disks,
        () => isOver,
        (chain, target) => {
          const to = work.disks.find((one) => one.name === target) as ServedDisk;
          return runner.flatten(chain, work.vm, to, work.done);
        },
      );
    });
    salvage(work).then(work.finish, (error: unknown) => work.abort(asHoldfastError(error)));
    await work.done.finally(() => {
      isOver = true;
    });
    return { vm: views.again(work.vm), disks, ...(notes.length > 0 && { notes }) };
  }

  return { survivors: async (nameOrId: string) => (await examine(nameOrId)).survivors, recoverVm };
}

/** The network cards get new MAC addresses and no IP addresses, and the VM a new UUID, because the original still has its own. */
function requestLike(
  spec: VmSpec,
  survey: VmSurvey,
  { name, policy }: RecoveryRequestBody,
): VmRequest {
  const { boot, nics = [], cloudInit } = spec;
  const cdrom2 = cdromOf(spec, 'cdrom2');
  const cdrom = cdromOf(spec);
  const disks = objectDisks(hardDisks(spec.disks));
  const efivars = objectDisks(spec.disks).find((disk) => disk.name === efivarsName);
  const bootOrder = renumberedBootOrder(spec, disks).filter(
    (device) => !device.startsWith('cdrom') || spec.disks.some(({ name }) => name === device),
  );
  return {
    name,
    ...sameRequest(spec, 'new'),
    boot,
    allowDegraded: true,
    ...(cdrom2 === null
      ? {}
      : { cdrom2: { sizeBytes: cdrom2.sizeBytes }, policy: policy ?? cdrom2.policy }),
    ...(spec.firmware && efivars && { efivars: { sizeBytes: efivars.sizeBytes } }),
    disks: disks.map((disk, index) => ({
      ...diskSettingsOf(disk),
      sizeBytes: (survey.disks.find((one) => one.name === disk.name) ?? disk).sizeBytes,
      ...(disk.scratch === true
        ? { scratch: true }
        : {
            policy: policy ?? disk.policy,
            required: disk.required !== false || (index === 0 && boot === 'disk'),
          }),
    })),
    nics: nics.map(({ name: card, mac: _mac, ...nic }) => keptCard(renewedCard(card, nic, []))),
    ...(cdrom === null
      ? {}
      : { cdrom: { sizeBytes: cdrom.sizeBytes }, policy: policy ?? cdrom.policy }),
    ...(cloudInit === undefined ? {} : { cloudInit }),
    ...(bootOrder.length === 0 ? {} : { bootOrder }),
  };
}
