// `holdfast vm cdrom insert` and `eject`.

import { randomBytes } from 'node:crypto';
import { basename } from 'node:path';
import { Command, Option } from '@commander-js/extra-typings';
import { imagePrefix, isHostSource, uploadName } from '../../model/images/image.ts';
import { type CdromName, cdromNames } from '../../model/vm/vm.ts';
import type { Inserted } from '../../schema/storage/images.ts';
import type { Session } from '../shell/session.ts';
import { withHome } from '../shell/settings.ts';
import { vmCommand } from '../shell/subjects.ts';
import { resultOrCancel } from '../tasks/wait-for-task.ts';

type Place = { readonly vm: string; readonly drive: CdromName };

const driveOption = () =>
  new Option('--drive <drive>', 'the drive; without it, the first').choices(cdromNames);

export function addCdrom(parent: Command, session: Session): void {
  const cdrom = new Command('cdrom')
    .description("Eject or insert a VM's CD-ROM")
    .examples('holdfast vm cdrom eject web');
  vmCommand(cdrom, 'eject')
    .description('Eject the ISO image, also for later starts')
    .addOption(driveOption())
    .option('--keep', 'keep the copy, for an `insert` without an image')
    .option('--discard', 'delete the copy')
    .conflicts('keep')
    .note("The VM's copy is deleted, unless the VM was created with it from a file.")
    .examples('holdfast vm cdrom eject web')
    .action((vm, options) => eject(session, vm, options));
  vmCommand(cdrom, 'insert')
    .description('Insert an ISO image, also while the VM runs')
    .argument(
      '[location]',
      'image:NAME, a file or a URL; without it, what `eject` has kept',
      withHome,
    )
    .addOption(driveOption())
    .note('The VM gets its own copy. The image that was in the drive is deleted.')
    .examples('holdfast vm cdrom insert web image:rescue', 'holdfast vm cdrom insert web tools.iso')
    .action(async (vm, from, { drive }) => {
      if (from === undefined) return setEjected(session, vm, { ejected: false, drive });
      const client = await session.client();
      const place = { vm: (await client.vm(vm)).id, drive: drive ?? 'cdrom' };
      const { isAttached } = await (isHostSource(from) ? insert : insertFile)(session, place, from);
      const info = await client.vm(place.vm);
      const later =
        isAttached || info.power === 'off'
          ? ''
          : ` Its guest gets it with \`holdfast vm reboot ${info.name}\`.`;
      session.print(info, () => `The CD-ROM of ${info.name} is inserted.${later}\n`);
    });
  parent.addCommand(cdrom);
}

async function eject(
  session: Session,
  vm: string,
  options: { drive?: CdromName; keep?: true; discard?: true },
): Promise<void> {
  const { drive = 'cdrom', keep, discard } = options;
  const client = await session.client();
  const iso = (await client.vm(vm)).spec.disks.find(({ name }) => name === drive);
  const isOwnFile = iso !== undefined && !('source' in iso);
  if (!discard && (keep || isOwnFile)) {
    await setEjected(session, vm, { ejected: true, drive: options.drive });
    if (!keep)
      session.tell('note: The VM keeps its copy. To free that space, eject it with --discard.');
    return;
  }
  const begun = await client.call('DELETE /v1/vms/:vm/drives/:drive', { vm, drive });
  await resultOrCancel(session, begun);
  const info = await client.vm(vm);
  session.print(info, () => `The CD-ROM of ${info.name} is ejected, and its space is freed.\n`);
}

async function setEjected(
  session: Session,
  vm: string,
  body: { ejected: boolean; drive: CdromName | undefined },
): Promise<void> {
  const info = await session.call('POST /v1/vms/:vm/cdrom', { vm, body });
  session.print(
    info,
    () => `The CD-ROM of ${info.name} is ${body.ejected ? 'ejected' : 'inserted'}.\n`,
  );
}

async function insert(session: Session, place: Place, from: string): Promise<Inserted> {
  const begun = await session.call('PUT /v1/vms/:vm/drives/:drive', { ...place, body: { from } });
  return resultOrCancel(session, begun);
}

/** The file passes through the library, because only the VM's host can write to the VM, and that may be another. */
async function insertFile(session: Session, place: Place, file: string): Promise<Inserted> {
  const { uploadImage } = await import('./upload.ts');
  const name = uploadName(basename(file), randomBytes(3).toString('hex'));
  const { id } = await uploadImage(session, file, { name }, 'iso');
  try {
    return await insert(session, place, imagePrefix + name);
  } finally {
    await session.call('DELETE /v1/images/:image', { image: id }).catch(() => {
      session.io.err(`warning: remove the uploaded file with \`holdfast image remove ${name}\`\n`);
    });
  }
}
