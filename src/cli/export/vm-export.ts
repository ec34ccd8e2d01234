// `holdfast vm export`: VMs as a file for `apply`, or one VM, snapshot or backup as an OVA.

import { resolve } from 'node:path';
import { type Command, Option } from '@commander-js/extra-typings';
import { download, requestOf } from '../../api/client/download.ts';
import { mapInPool } from '../../model/primitives/pool.ts';
import { keyFileOption, repositoryHelp, repositoryKeys } from '../backup/repository-options.ts';
import { type OvaParts, saveOva } from '../images/ova-file.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { assertNameOrSelection, selectedVms, selectOption } from '../values/select-option.ts';

/** Each VM takes a request, and over HTTPS a handshake. */
const requestsAtOnce = 8;

interface OvaOptions {
  readonly snapshot?: string;
  readonly backup?: string;
  readonly from?: string;
  readonly keyFile?: string;
  readonly force?: true;
}

export function addExport(vm: Command, session: Session): void {
  vm.command('export')
    .description('Print VMs as a file for `apply`, or write a VM with its disks to an OVA')
    .argument('[name]', 'name or id of the VM')
    .addOption(selectOption().conflicts('ova'))
    .addOption(
      new Option('--with-secrets', 'print user data and the commands of checks too').conflicts(
        'ova',
      ),
    )
    .option('--ova <file>', 'write this OVA; the VM may run')
    .addOption(
      new Option('--snapshot <snapshot>', 'with --ova: export this snapshot').conflicts('backup'),
    )
    .option('--backup <id>', 'with --ova: export this backup of the VM')
    .option('--from <repository>', `with --backup: ${repositoryHelp}`)
    .addOption(keyFileOption())
    .option('--force', 'with --ova: replace the file if it exists')
    .examples(
      'holdfast vm export web',
      'holdfast vm export --select tag:prod',
      'holdfast vm export web --ova web.ova',
    )
    .action(async (name, { select, withSecrets, ova, ...options }) => {
      assertNameOrSelection(name, select);
      if (ova !== undefined) return exportOva(session, name ?? '', resolve(ova), options);
      if (Object.keys(options).length > 0)
        throw new UsageError('A snapshot or a backup is exported as an OVA.', 'Add --ova FILE.');
      const client = await session.client();
      const vms = select === undefined ? [{ id: name ?? '' }] : await selectedVms(client, select);
      const route = withSecrets ? 'GET /v1/vms/:vm/file/with-secrets' : 'GET /v1/vms/:vm/file';
      const fileOf = async ({ id }: { id: string }) => (await client.call(route, { vm: id })).text;
      const texts = await mapInPool(vms, requestsAtOnce, fileOf);
      const { parse } = await import('yaml');
      const files = session.json ? texts.map((text): unknown => parse(text)) : [];
      session.print(select === undefined ? files[0] : files, () => texts.join('---\n'));
    });
}

async function exportOva(session: Session, vm: string, file: string, options: OvaOptions) {
  const { snapshot, backup, force: overwrite = false } = options;
  if (!/\.ova$/i.test(file))
    throw new UsageError(`${file} does not end in .ova.`, 'For an image, use `disk export`.');
  const request = await ovaRequest(session, vm, options);
  const socket = await (await session.client()).answeringSocket();
  const { decodeMultiStream } = await import('@msgpack/msgpack');
  const state = backup ? `backup ${backup} of ` : snapshot ? `snapshot ${snapshot} of ` : '';
  await saveOva(session, { what: `${state}VM ${vm}`, file, overwrite }, async (signal, write) => {
    const content = await session.during('Preparing the export', download(socket, request, signal));
    await write(decodeMultiStream(content) as OvaParts);
  });
}

async function ovaRequest(session: Session, vm: string, options: OvaOptions) {
  const { snapshot, backup, from, keyFile } = options;
  if (backup === undefined) {
    if ((from ?? keyFile) !== undefined) throw new UsageError('A repository needs --backup.');
    return requestOf('GET /v1/vms/:vm/ova', { vm, query: { snapshot, format: 'parts' } });
  }
  const query = await repositoryKeys(session, from, keyFile);
  const { backups } = await session.call('GET /v1/backups', { query: { ...query, vm } });
  if (backups.every(({ id }) => id !== backup)) {
    const hint = `\`holdfast backup list ${vm} --from ${query.repository}\` lists its backups.`;
    throw new UsageError(`VM ${vm} has no backup ${backup} there.`, hint);
  }
  return requestOf('GET /v1/backups/:backup/ova', { backup, query: { ...query, format: 'parts' } });
}
