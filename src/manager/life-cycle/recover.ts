// Recovers a VM that has lost more hosts than its policy tolerates, as a new VM: same definition, new id, and disks that
// are copies of the surviving components. The original is only read. Nothing overrides its quorum, so it stays valid if
// its hosts come back, and the new VM is an ordinary import, which leaves nothing if it fails.

import { HoldfastError } from '../../model/errors.ts';
import { Control } from '../../model/operations/control.ts';
import { roundSize } from '../../model/quantities.ts';
import { isFirmwareState } from '../../model/vm/firmware.ts';
import { objectDisks, pathDisks, rbdDisks } from '../../model/vm/vm.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import type { RecoveryRequestBody, SurvivorsReply } from '../../schema/vm/recover.ts';
import type { ReadChain } from '../../storage/api/salvage.ts';
import type { SalvagedDisk, VmSurvey, VmView } from '../../storage/api/storage.ts';
import { createCopy, type Fill, planCopy } from '../definition/copy.ts';
import { deviceNotes } from '../pools/supply.ts';
import type { RecoveredVm } from '../replies.ts';
import type { ManagerContext } from '../shared-context.ts';

export function createVmRecoverer(context: ManagerContext) {
  const { storage, runner, views } = context;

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
    const source = { vm, spec: views.find(vm).spec, disks: survey.disks };
    const { liveRestore } = views.again(vm);
    const copy = planCopy(context, 'recovery', source, wanted);
    const request = { ...copy.request, allowDegraded: true };
    let isOver = false;
    let disks: readonly SalvagedDisk[] = [];
    const salvage: Fill = async (work) => {
      const flatten = (chain: ReadChain, target: string): Promise<void> => {
        const to = work.disks.find((one) => one.name === target) as ServedDisk;
        return runner.flatten(chain, work.vm, to, work.done);
      };
      disks = await storage.salvageDisks(vm, work.vm, survey.disks, () => isOver, flatten);
    };
    const made = await createCopy(context, { ...copy, request }, control, salvage).finally(() => {
      isOver = true;
    });
    const notes = [...copy.notes, ...deviceNotes(request, context.settings)];
    if (liveRestore !== undefined)
      notes.push(
        `Up to ${roundSize(liveRestore.missingBytes)} read as zeros, because they had not been restored from backup ${liveRestore.backup} yet`,
      );
    return { vm: views.again(made), disks, ...(notes.length > 0 && { notes }) };
  }

  return { survivors: async (nameOrId: string) => (await examine(nameOrId)).survivors, recoverVm };
}
