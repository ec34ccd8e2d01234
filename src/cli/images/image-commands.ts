// `holdfast image ...`: the library of disk images and ISO images.

import { Command } from '@commander-js/extra-typings';
import { catalogue, catalogueEntry } from '../../model/images/catalogue.ts';
import { policyWords } from '../../model/policy.ts';
import { roundSize } from '../../model/quantities.ts';
import type { ImageDownloadBody, ImageReply } from '../../schema/storage/images.ts';
import { sizeCell } from '../shell/cells.ts';
import { confirmLoss } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import { vmName } from '../shell/names.ts';
import type { Session } from '../shell/session.ts';
import { defined, withHome } from '../shell/settings.ts';
import { columns, pairs, tableOf } from '../shell/tables.ts';
import { timeText } from '../shell/texts.ts';
import { showReply, watchOption } from '../shell/watch.ts';
import { resultOrCancel } from '../tasks/wait-for-task.ts';
import { diskSize } from '../values/quantity-arguments.ts';

const kindNames = { disk: 'disk', iso: 'ISO' };

export function imageCommands(session: Session): Command {
  const image = new Command('image')
    .description('Manage the library of disk images and ISO images')
    .examples('holdfast image add debian-13', 'holdfast image list');
  addAdd(image, session);
  image
    .command('list')
    .description('List the images of the library')
    .addOption(watchOption())
    .examples('holdfast image list')
    .action(({ watch }) => showReply(session, { watch, text: imageTable }, 'GET /v1/images'));
  image
    .command('show')
    .description('Show an image')
    .argument('<name>', 'name or id of the image')
    .examples('holdfast image show debian-13')
    .action((name) =>
      showReply(session, { text: imageText }, 'GET /v1/images/:image', { image: name }),
    );
  image
    .command('remove')
    .description('Remove an image; VMs keep their copies')
    .argument('<name>', 'name or id of the image')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .examples('holdfast image remove debian-13')
    .action(async (given, { yes }) => {
      const { id, name } = await session.call('GET /v1/images/:image', { image: given });
      if (!yes) await confirmLoss(session.io, 'image remove', `Remove image ${name}`);
      await session.call('DELETE /v1/images/:image', { image: id });
      session.print({ removed: name }, () => `Removed image ${name}.\n`);
    });
  image
    .command('catalogue')
    .description('List the official cloud images that can be added by name')
    .examples('holdfast image catalogue')
    .action(() => {
      const rows = catalogue.map(({ name, user, url }) => [name, user, url]);
      session.print(catalogue, () => columns(session.io, ['NAME', 'LOGIN', 'URL'], rows));
    });
  return image;
}

function addAdd(image: Command, session: Session): void {
  image
    .command('add')
    .description('Add a disk image or an ISO image to the library')
    .argument('<name>', 'name of the image: letters, digits, hyphens, dots, underscores', vmName)
    .option(
      '--from <location>',
      'a URL, a file, or a name in the catalogue (default: the name of the image)',
      withHome,
    )
    .option(
      '--checksum <checksum>',
      'SHA-256 or SHA-512 of the file, or the URL of a list such as SHA256SUMS',
    )
    .option('--policy <name>', "storage policy of the image (default: the cluster's)")
    .option(
      '--max-size <size>',
      'limit for a download, for what a file expands to, and for its disk (default: 256GiB)',
      diskSize,
    )
    .note(
      'It reads ISO, raw, qcow2, VMDK, VHD, VHDX and VDI, also compressed with gzip, xz or zstd. A host downloads a URL, which needs the role admin; this command reads a file.',
    )
    .examples(
      'holdfast image add debian-13',
      'holdfast image add installer --from installer.iso',
      'holdfast image add app --from https://example.com/app.qcow2.xz \\',
      '    --checksum https://example.com/SHA256SUMS',
    )
    .action(async (name, { from, maxSize, checksum, policy }) => {
      if (from === undefined && catalogueEntry(name) === undefined) {
        const hint = 'Give --from URL or --from FILE, or a name from `holdfast image catalogue`.';
        throw new UsageError(`The catalogue has no image ${name}.`, hint);
      }
      const added = await add(session, from ?? name, {
        name,
        ...defined({ checksum, policy, maxBytes: maxSize }),
      });
      const use = `${added.kind === 'iso' ? '--cdrom ' : '--disk from='}image:${name}`;
      session.print(
        added,
        () => `Added image ${name} (${roundSize(added.sizeBytes)}). Use it with \`${use}\`.\n`,
      );
    });
}

async function add(session: Session, from: string, body: ImageDownloadBody): Promise<ImageReply> {
  if (!/^\w+:\/\//.test(from) && catalogueEntry(from) === undefined) {
    return (await import('./upload.ts')).uploadImage(session, from, body);
  }
  return resultOrCancel(
    session,
    await session.call('POST /v1/images', { body: { ...body, from } }),
  );
}

function imageTable(io: Io, images: readonly ImageReply[]): string {
  if (images.length === 0) return 'The library is empty. Add an image with `holdfast image add`.\n';
  return tableOf(io, images, ({ name, kind, sizeBytes, state, addedAt, source }) => ({
    NAME: name,
    KIND: kindNames[kind],
    SIZE: sizeCell(sizeBytes),
    STATE: state,
    ADDED: timeText(addedAt),
    SOURCE: source,
  }));
}

function imageText(io: Io, image: ImageReply): string {
  return pairs(io, [
    ['Image', `${image.name} (id ${image.id})`],
    ['Kind', kindNames[image.kind]],
    ['Size', roundSize(image.sizeBytes)],
    ['State', [image.state, ...image.problems].join('; ')],
    ['Source', image.source],
    ['Checksum', image.checksum ?? 'none'],
    ['Added', timeText(image.addedAt)],
    ['Policy', policyWords(image.policy)],
    ['Replicas', image.hosts.join(', ')],
  ]);
}
