// `holdfast host list-found` and `holdfast host discard-found`.

import type { Command } from '@commander-js/extra-typings';
import { sum } from '../../model/primitives/totals.ts';
import { roundSize } from '../../model/quantities.ts';
import type { FoundDiscardBody, FoundReplicaReply } from '../../schema/storage/found.ts';
import { sizeCell } from '../shell/cells.ts';
import { confirmLoss } from '../shell/confirm.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { hostCommand } from '../shell/subjects.ts';
import { columns, textLines } from '../shell/tables.ts';
import { counted } from '../shell/texts.ts';
import { showReply } from '../shell/watch.ts';

export function addFoundCommands(host: Command, session: Session): void {
  host
    .command('list-found')
    .description('List the replicas on adopted drives that no disk uses')
    .examples('holdfast host list-found')
    .action(() => showReply(session, { text: foundText }, 'GET /v1/found-replicas'));
  hostCommand(host, 'discard-found')
    .description("Delete a host's found replicas whose disks are healthy or removed")
    .option('--vm <name>', 'only those of one VM, by its id or a name that no other VM has')
    .option('--force', 'also those that may be the last copy of their data')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .examples('holdfast host discard-found h1')
    .action(async (name, { vm, force, yes }) => {
      const describe = () => deletionText(session, name, defined({ vm, force }));
      if (!yes) await confirmLoss(session.io, 'host discard-found', describe);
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

/** Null if nothing would be deleted. */
async function deletionText(
  session: Session,
  host: string,
  { vm, force }: FoundDiscardBody,
): Promise<string | null> {
  const doomed = (await session.call('GET /v1/found-replicas')).filter(
    (one) =>
      one.host === host &&
      (vm === undefined || vm === one.vm || vm === one.vmName) &&
      (force || one.state === 'spare'),
  );
  // With --force and without --vm, the found votes go too.
  if (doomed.length === 0 && (!force || vm !== undefined)) return null;
  const size = roundSize(sum(doomed.map(({ usedBytes }) => usedBytes)));
  const last = new Set(doomed.filter(({ state }) => state !== 'spare').map(diskOf));
  const risk = last.size > 0 ? `, with what may be the last copy of ${[...last].join(', ')}` : '';
  return `Delete ${counted(doomed.length, 'found replica')} (${size}) on ${host}${risk}`;
}

const diskOf = ({ vmName, disk, component }: FoundReplicaReply): string =>
  vmName === null ? component : `${vmName}/${disk}`;

function foundText(io: Io, found: readonly FoundReplicaReply[]): string {
  if (found.length === 0) return 'No reachable host has a found replica.\n';
  const rows = found.map((one) => [
    diskOf(one),
    ...[one.host, one.device, sizeCell(one.usedBytes), one.state, one.obstacle ?? ''],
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
