// `holdfast vm recover --from STORAGE`: rebuilds VMs from the metadata of their RBD images.

import type { StorageRecoveryBody, StorageRecoveryReply } from '../../schema/storage/ceph.ts';
import { AlreadyReported } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { tableOf, withNotes } from '../shell/tables.ts';

/** Fails if a VM was refused, so that a script notices an incomplete recovery. */
export async function recoverFrom(
  session: Session,
  storage: string,
  body: StorageRecoveryBody,
): Promise<void> {
  const work = (await session.client()).call('POST /v1/storages/:storage/recover', {
    storage,
    body,
  });
  const doing = body.dryRun === true ? 'reading the images of' : 'recovering VMs from';
  const result = await session.during(`${doing} ${storage}`, work);
  session.print(result, () => recoveryText(session.io, storage, result, body));
  if (result.vms.some(({ outcome }) => outcome === 'refused')) throw new AlreadyReported();
}

function recoveryText(
  io: Io,
  storage: string,
  { vms, skipped }: StorageRecoveryReply,
  { dryRun, start }: StorageRecoveryBody,
): string {
  const table = tableOf(io, vms, ({ name, cluster, disks, wasProtected, outcome, started }) => ({
    VM: name,
    'FROM CLUSTER': cluster,
    DISKS: `${disks.filter(({ image }) => image !== null).length}/${disks.length}`,
    WAS: wasProtected ? 'protected' : 'unprotected',
    RESULT:
      outcome === 'refused' ? io.style('red', outcome) : `${outcome}${started ? ', started' : ''}`,
  }));
  const details = [
    ...vms.flatMap(({ name, refusal, disks, notes }) =>
      [
        ...disks.flatMap((disk) =>
          disk.problem === null ? [] : [`${disk.name} cannot be brought back: ${disk.problem}`],
        ),
        ...(refusal === null ? [] : [refusal]),
        ...notes,
      ].map((text) => `${name}: ${text}.`),
    ),
    ...skipped.map(({ image, reason }) => `Skipped image ${image}: ${reason}.`),
  ];
  const off = vms.filter((vm) => vm.outcome === 'recovered' && vm.wasProtected && !vm.started);
  if (dryRun === true) details.push('This was a dry run: nothing was changed.');
  else if (off.length > 0 && start !== true) {
    const names = off.map(({ name }) => name).join(' ');
    details.push(
      `The VMs are powered off. Start those that were protected: holdfast vm start ${names}`,
    );
  }
  const head = vms.length === 0 ? `No image of storage ${storage} describes a VM.\n` : table;
  return withNotes(head, details);
}
