// `holdfast vm recover`: shows what survives of an inaccessible VM and, with consent, makes a new VM from it. With `--from`,
// it rebuilds VMs from Ceph instead.

import type { Command } from '@commander-js/extra-typings';
import { clusterTime } from '../../api/client/cluster-time.ts';
import { HoldfastError } from '../../model/errors.ts';
import { mayMerge, mergeEffect } from '../../model/text/recovery-text.ts';
import { recoverFrom } from '../ceph/recover-from.ts';
import { assertConfirmed, isInteractive } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import { vmName } from '../shell/names.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { recoveredText, survivorsText } from '../tables/survivors.ts';
import { recoverAll } from './recover-all.ts';

export function addRecover(vm: Command, session: Session): void {
  vm.command('recover')
    .description('Create a VM from what survives of an inaccessible one, or rebuild VMs from Ceph')
    .argument('[name]', 'name or id of the VM (with --from, default: all)')
    .option(
      '--all',
      'copy each VM whose votes are lost for good, as NAME-recovered-ID (without --accept-data-loss: only list them)',
    )
    .conflicts('as', 'from', 'dryRun', 'start')
    .option('--as <name>', 'create a VM with this name (default: only show what survives)', vmName)
    .option(
      '--accept-data-loss',
      'agree that the new VM may lack writes; required with --as, except at a terminal. With --from: leave out disks that were not on Ceph',
    )
    .option(
      '--merge',
      'take each block from the newest replica that has it, also from unfinished ones',
    )
    .option('--policy <name>', 'storage policy of the new disks (default: those of the original)')
    .option('--from <storage>', 'rebuild VMs from the metadata of the RBD images in this storage')
    .conflicts('as', 'merge', 'policy')
    .option('--dry-run', 'with --from: only show what would be recovered')
    .option('--start', 'with --from: start the VMs that were protected')
    .note(
      'Use this when more hosts are lost than the policy tolerates. The original VM and its replicas are only read. Make sure that the lost hosts are off: the original may still run there.',
    )
    .note(
      'With --from, the images get a new owner: their former cluster can no longer start the VMs.',
    )
    .examples(
      'holdfast vm recover web',
      'holdfast vm recover web --as web2 --accept-data-loss',
      'holdfast vm recover --all --accept-data-loss',
      'holdfast vm recover --from fast --dry-run',
    )
    .action(async (name, { all, as, acceptDataLoss, merge, policy, from, dryRun, start }) => {
      const { io } = session;
      if (all === true) {
        if (name !== undefined) throw new UsageError('Name a VM, or give --all, but not both.');
        const consent = acceptDataLoss ? { acceptDataLoss } : { dryRun: true };
        return recoverAll(session, { ...consent, ...defined({ merge, policy }) });
      }
      if (from !== undefined) {
        const vms = name === undefined ? undefined : [name];
        return recoverFrom(session, from, defined({ vms, dryRun, acceptDataLoss, start }));
      }
      if (name === undefined) throw new UsageError('Name a VM, or give --all or --from STORAGE.');
      if ((dryRun ?? start) !== undefined)
        throw new UsageError('--dry-run and --start need --from.');
      if (as === undefined && (acceptDataLoss ?? merge ?? policy) !== undefined) {
        throw new UsageError('--as is missing: the new VM needs a name.');
      }
      const found = await session.call('GET /v1/vms/:vm/survivors', { vm: name });
      const text = survivorsText(io, found, clusterTime());
      if (as === undefined) {
        const next = `To create a new VM from this: holdfast vm recover ${name} --as NEW-NAME --accept-data-loss${mayMerge(found.disks) ? `\nWith --merge: ${mergeEffect}` : ''}`;
        return session.print(
          found,
          () => `${text}${found.refusal === null ? next : `${found.refusal}.`}\n`,
        );
      }
      if (found.refusal !== null) throw new HoldfastError('conflict', found.refusal, { hint: '' });
      if (acceptDataLoss !== true) {
        if (!isInteractive(io)) {
          const hint = `See what survives with \`holdfast vm recover ${name}\`, and add --accept-data-loss.`;
          throw new UsageError(`${as} may lack writes that ${found.name} had flushed.`, hint);
        }
        io.err(text);
        const question = `Create ${as} from this, and accept that data may be lost?`;
        await assertConfirmed(io, question, 'The recovery', 'No VM was created.');
      }
      const work = session.call('POST /v1/vms/:vm/recover', {
        vm: found.vm,
        body: {
          name: as,
          acceptDataLoss: true,
          ...defined({ merge, policy }),
        },
      });
      const recovered = await session.during(`copying the disks of ${found.name}`, work);
      session.print(recovered, () => recoveredText(found.name, recovered));
    });
}
