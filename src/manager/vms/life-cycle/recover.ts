// Recovers a VM that has lost more hosts than its policy tolerates, as a new VM: same definition, new id, and disks that
// are copies of the surviving components. The original is only read. Nothing overrides its quorum, so it stays valid if
// its hosts come back, and the new VM is an ordinary import, which leaves nothing if it fails.

import { type Gap, gapsInRecord } from '../../../model/backup/live-restore.ts';
import { HoldfastError, isError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { Control } from '../../../model/operations/control.ts';
import { roundSize } from '../../../model/quantities.ts';
import { deviceDisks } from '../../../model/snapshots/chain.ts';
import { isFirmwareState } from '../../../model/vm/firmware.ts';
import { liveRestoreOf } from '../../../model/vm/snapshot.ts';
import { isSwap } from '../../../model/vm/swap.ts';
import { objectDisks, pathDisks, rbdDisks, specOf, type VmSpec } from '../../../model/vm/vm.ts';
import type { ServedDisk } from '../../../ports/guests.ts';
import type { RecoveryRequestBody, SurvivorsReply } from '../../../schema/vm/recover.ts';
import type { ReadChain } from '../../../storage/api/salvage.ts';
import type { SalvagedDisk, VmSurvey } from '../../../storage/api/storage.ts';
import { deviceNotes } from '../../cluster/pools/supply.ts';
import type { RecoveredVm } from '../../replies.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { createCopy, type Fill, planCopy } from '../definition/copy.ts';

export function createVmRecoverer(context: ManagerContext) {
  const { storage, views } = context;

  function refusalFor({ namespace, disks }: VmSurvey): string | null {
    const { vm, name, lifecycle } = namespace;
    const spec = specOf(namespace) as VmSpec;
    if (lifecycle !== 'ready') return `VM ${name} is being created or removed`;
    const view = storage.vm(vm);
    if (
      !storage.damagedDisks().some((disk) => disk.vm === vm) &&
      view?.accessible.accessible &&
      storage.objects(vm).every((one) => one.accessible.accessible)
    ) {
      return `VM ${name} is accessible and needs no recovery`;
    }
    const place = view && views.running(view);
    if (place?.guest.state === 'running') {
      return `VM ${name} is running on ${place.host}, and a copy would duplicate it; stop it first`;
    }
    const [image] = rbdDisks(spec.disks);
    const hasDisks = objectDisks(deviceDisks(spec.disks)).some(
      (disk) => !isFirmwareState(disk) && !isSwap(disk),
    );
    if (!hasDisks && image !== undefined) {
      return `The disks of VM ${name} are on Ceph; remove the VM once its lost hosts are removed, and run \`holdfast vm recover --from ${image.storage}\``;
    }
    if (!hasDisks) return `VM ${name} has only disks on shared storage`;
    if (disks.some(({ state }) => state !== 'lost')) return null;
    return `No reachable host has any data of VM ${name}; if a drive of its hosts still works, take it over with \`holdfast host add-device --adopt\``;
  }

  async function examine(
    nameOrId: string,
  ): Promise<{ survivors: SurvivorsReply; survey: VmSurvey }> {
    await storage.caughtUp();
    const vm = await findVm(context, nameOrId);
    const survey = await storage.surveyDisks(vm);
    const spec = specOf(survey.namespace) as VmSpec;
    const omittedPaths = [
      ...pathDisks(spec.disks).map(({ path }) => path),
      ...rbdDisks(spec.disks).map(({ storage, image }) => `rbd:${storage}/${image}`),
    ];
    const refusal = refusalFor(survey);
    return {
      survivors: { vm, name: survey.namespace.name, refusal, disks: survey.disks, omittedPaths },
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
    const source = { vm, spec: specOf(survey.namespace) as VmSpec, disks: survey.disks };
    const copy = planCopy(context, 'recovery', source, wanted);
    const request = { ...copy.request, allowDegraded: true };
    const notes = [...copy.notes, ...deviceNotes(request, context.settings)];
    let isOver = false;
    let disks: readonly SalvagedDisk[] = [];
    const salvage: Fill = async (work) => {
      disks = await storage.salvageDisks(vm, work.vm, survey.disks, {
        isCancelled: () => isOver,
        async flatten(chain, name, onProgress) {
          notes.push(...(await copyChain(context, survey, chain, work, { name, onProgress })));
        },
        onProgress: control.reportBytes,
        merges: wanted.merge === true,
      });
    };
    const made = await createCopy(context, { ...copy, request }, control, salvage).finally(() => {
      isOver = true;
    });
    return { vm: views.again(made), disks, ...(notes.length > 0 && { notes }) };
  }

  return { survivors: async (nameOrId: string) => (await examine(nameOrId)).survivors, recoverVm };
}

/** A VM of the cluster, or else one that only an adopted drive describes. */
async function findVm({ views, storage }: ManagerContext, nameOrId: string): Promise<VmId> {
  try {
    return views.find(nameOrId).vm;
  } catch (error) {
    const former = isError(error, 'unknown-vm') ? await storage.formerVm(nameOrId) : null;
    if (former === null) throw error;
    return former;
  }
}

/** Copies a disk with its layers, and returns notes on what the backup of a live restore has added. */
async function copyChain(
  { runner }: ManagerContext,
  { namespace, disks }: VmSurvey,
  chain: ReadChain,
  work: Parameters<Fill>[0],
  { name, onProgress }: { readonly name: string; readonly onProgress: (doneBytes: number) => void },
): Promise<string[]> {
  const to = work.disks.find((one) => one.name === name) as ServedDisk;
  const source = liveRestoreOf(specOf(namespace));
  const [lowest, ...layers] = chain;
  if (source?.disks[name] === undefined || lowest === undefined) {
    await runner.flatten(chain, work.vm, to, work.done, onProgress);
    return [];
  }
  const isCurrent = disks.find((one) => one.name === name)?.state === 'current';
  const gaps: readonly Gap[] = isCurrent
    ? gapsInRecord(namespace, name)
    : [[0, lowest.reader.sizeBytes]];
  const base = await runner.liveRestores.openBase(work.vm, source, { ...lowest, gaps });
  try {
    await runner.flatten(
      [{ name, reader: base.reader }, ...layers],
      work.vm,
      to,
      work.done,
      onProgress,
    );
    const { bytes, cause } = base.loss();
    return [
      bytes === 0
        ? `${name}: backup ${source.backup} has supplied what the replicas lacked of it`
        : `${name}: up to ${roundSize(bytes)} read as zeros, because backup ${source.backup} cannot be read: ${cause}. Repeat the recovery when it can`,
    ];
  } finally {
    base.close();
  }
}
