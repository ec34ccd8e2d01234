// `holdfast cluster encryption`.

import { Argument, type Command } from '@commander-js/extra-typings';
import { requirementText } from '../../model/storage/encryption.ts';
import type { EncryptionReply } from '../../schema/cluster/devices.ts';
import { UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { tableOf, textLines } from '../shell/tables.ts';
import { showReply } from '../shell/watch.ts';
import { pendingText } from '../tables/pending.ts';

export function addEncryption(cluster: Command, session: Session): void {
  cluster
    .command('encryption')
    .description('Show which devices are encrypted, or keep data off the others')
    .addArgument(
      new Argument('[rule]', 'whether replicas and votes need encrypted devices').choices([
        'required',
        'optional',
      ] as const),
    )
    .option('--force', 'require it even if some replicas or votes cannot move now')
    .note(
      'Holdfast encrypts nothing itself: a device is encrypted if it lies on dm-crypt. With required, replicas and votes move off all other devices while the guests run. Their old blocks stay on those drives until you erase them.',
    )
    .examples('holdfast cluster encryption', 'holdfast cluster encryption required')
    .action(async (rule, { force = false }) => {
      const { io } = session;
      if (force && rule !== 'required') throw new UsageError('--force applies only to required.');
      if (rule === undefined)
        return showReply(session, { text: statusText }, 'GET /v1/cluster/encryption');
      const body = { required: rule === 'required', force };
      const change = await session.call('PUT /v1/cluster/encryption', { body });
      session.print(change, () => statusText(io, change) + pendingText(io, change));
    });
}

function statusText(io: Io, status: EncryptionReply): string {
  const { required, devices, blocked } = status;
  const table = tableOf(
    io,
    devices,
    ({ host, device, encryption, excluded, components, votes }) => ({
      HOST: host,
      DEVICE: device,
      ENCRYPTION: excluded ? io.style('yellow', `${encryption}, excluded`) : encryption,
      COMPONENTS: components,
      VOTES: votes,
    }),
  );
  // Without one encrypted device, every object would be listed.
  const isOfUse = required || devices.some(({ encryption }) => encryption === 'encrypted');
  const obstacles =
    isOfUse && blocked.length > 0
      ? `\n${tableOf(io, blocked, ({ object, problem }) => ({
          OBJECT: object,
          [required ? 'WHY IT CANNOT MOVE' : 'WHY IT COULD NOT MOVE']: problem,
        }))}`
      : '';
  return `${textLines([requirementText(status)])}\n${table}${obstacles}`;
}
