// `holdfast host list-found` and `holdfast host discard-found`.

import type { Command } from '@commander-js/extra-typings';
import { sum } from '../../model/primitives/totals.ts';
import { roundSize } from '../../model/quantities.ts';
import type { FoundReplicaReply } from '../../schema/storage/found.ts';
import { assertConfirmed, isInteractive } from '../shell/confirm.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { columns, textLines } from '../shell/tables.ts';
import { counted } from '../shell/texts.ts';

export function addFoundCommands(host: Command, session: Session): void {
  host
    .command('list-found')
    .description('List the replicas on adopted drives that no disk uses')
    .examples('holdfast host list-found')
    .action(async () => {
      const found = await session.call('GET /v1/found-replicas');
      session.print(found, () => foundText(session.io, found));
    });
  host
    .command('discard-found')
    .description("Delete a host's found replicas whose disks are healthy or removed")
    .argument('<host>', 'name of the host')
    .option('--vm <name>', 'only those of the VM with this name or id')
    .option('--force', 'also those that may be the last copy of their data')
    .examples('holdfast host discard-found h1')
    .action(async (name, { vm, force }) => {
      if (force && isInteractive(session.io)) {
        const question = `Delete found replicas on ${name} that may be the last copy of their data?`;
        await assertConfirmed(session.io, question, 'The deletion', 'Nothing was deleted.');
      }
      const reply = await session.call('POST /v1/hosts/:host/found-replicas/discard', {
        host: name,
        body: defined({ vm, force }),
      });
      const { discarded, left } = reply;
      const freed = roundSize(sum(discarded.map(({ usedBytes }) => usedBytes)));
      const lines = [
        `Deleted ${counted(discarded.length, 'found replica')} (${freed}) on ${name}.`,
        ...(left > 0 ? [`${name} keeps ${left} more. To see why: holdfast host list-found`] : []),
      ];
      session.print(reply, () => textLines(lines));
    });
}

function foundText(io: Io, found: readonly FoundReplicaReply[]): string {
  if (found.length === 0) return 'No reachable host has a found replica.\n';
  const rows = found.map((one) => [
    one.vmName === null ? one.component : `${one.vmName}/${one.disk}`,
    ...[one.host, one.device, roundSize(one.usedBytes), one.state, one.obstacle ?? ''],
  ]);
  const steps = [...new Set(found.map(nextStep))].sort();
  return `${columns(io, ['DISK', 'HOST', 'DEVICE', 'USED', 'STATE', 'NOTE'], rows)}\n${textLines(steps)}`;
}

/** A VM is named by its id, because a newer VM may have its name. */
function nextStep({ state, vm, vmName, host }: FoundReplicaReply): string {
  if (state === 'kept') return 'A kept replica becomes spare when its disk is healthy.';
  if (state === 'spare') return `To delete the spare ones: holdfast host discard-found ${host}`;
  if (vmName !== null) return `To recover ${vmName}: holdfast vm recover ${vm}`;
  return "To identify the unknown ones, bring all hosts up, or adopt a lost host's main device too.";
}
