// Handlers that export a VM, as a VM file or as an OVA, and the cluster's own settings.

import { pipeline } from 'node:stream/promises';
import { encode } from '@msgpack/msgpack';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { clusterFileText } from '../../../export/cluster-file.ts';
import { type OvaPart, type OvaSource, ovaParts } from '../../../export/ova/archive.ts';
import { withBackupSource } from '../../../export/ova/backup-source.ts';
import { vmFileText } from '../../../export/vm-file.ts';
import type { Manager } from '../../../manager/api.ts';
import { addressOf } from '../../../manager/services/repositories/requests.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { withUuid } from '../../../model/vm/machine-settings.ts';
import { isObjectDisk } from '../../../model/vm/vm.ts';
import type { exportRoutes } from '../../routes/vm/exports.ts';
import { keepAsWritten } from '../access/repository-paths.ts';
import { beginDownload } from '../conventions/downloads.ts';
import { errorReply } from '../error-replies.ts';
import type { Handlers } from '../handlers.ts';

interface Download {
  readonly reply: FastifyReply;
  readonly isInOrder: boolean;
  readonly onProgress?: (done: number) => void;
}

export function exportHandlers(manager: Manager): Handlers<typeof exportRoutes> {
  async function fileOf(request: FastifyRequest<{ Params: { vm: string } }>, hasSecrets: boolean) {
    const { id, spec, objects } = await manager.showVm(request.params.vm);
    keepAsWritten(request);
    // The disk's own record is ahead of the VM's.
    const disks = spec.disks.map((disk) => {
      const own = objects.find(({ kind, name }) => kind === 'disk' && name === disk.name);
      return own && isObjectDisk(disk) ? { ...disk, policy: own.policy } : disk;
    });
    return { text: vmFileText({ ...withUuid(spec, id), disks }, hasSecrets) };
  }
  return {
    'GET /v1/cluster/file': async () => {
      const settings = await manager.exports.settings();
      return { text: clusterFileText(settings, await manager.policies.list()) };
    },
    'GET /v1/vms/:vm/file': (request) => fileOf(request, false),
    'GET /v1/vms/:vm/file/with-secrets': (request) => fileOf(request, true),
    'GET /v1/vms/:vm/ova': ({ params, query, user }, reply) =>
      answering({ reply, isInOrder: query.format === undefined }, (download) =>
        sendVm(manager, { vm: params.vm, snapshot: query.snapshot, user }, download),
      ),
    'GET /v1/backups/:backup/ova': ({ params, query }, reply) =>
      answering({ reply, isInOrder: query.format === undefined }, (download) =>
        withBackupSource(
          manager.exports.repositories(),
          addressOf(query),
          params.backup,
          (source) => send(source, download),
        ),
      ),
  };
}

/** Ends the reply. A failure after its beginning must not look like the end of a file. */
async function answering(download: Download, work: (download: Download) => Promise<void>) {
  const { raw, request } = download.reply;
  if (request.method === 'HEAD')
    throw new HoldfastError('bad-request', 'An OVA exists only while it is downloaded');
  try {
    await work(download);
    raw.end();
  } catch (error) {
    if (!raw.headersSent) throw error;
    if (download.isInOrder) raw.destroy();
    else raw.end(encode({ error: errorReply(error).body }, { ignoreUndefined: true }));
  }
}

async function sendVm(
  manager: Manager,
  { vm, snapshot, user }: { vm: string; snapshot: string | undefined; user: string | null },
  download: Download,
): Promise<void> {
  const { exports } = manager;
  const { raw } = download.reply;
  if (snapshot === undefined) manager.assertNotStandby(vm, 'exported without a snapshot');
  manager.assertNotHalfImported(vm);
  const begun = await exports.begin(vm, { snapshot, isReadOnce: !download.isInOrder }, user);
  const abandon = (): void => void exports.abandon(begun);
  raw.once('close', abandon);
  try {
    if (raw.destroyed) throw new HoldfastError('stopped', 'The client has left');
    const task = await exports.opened(begun);
    let part = 0;
    const disks = task.disks.map(({ name: disk, sizeBytes }) => {
      const range = (offset: number, length: number) => ({ disk, offset, length, part });
      const read = (offset: number, length: number) => exports.read(task, range(offset, length));
      const zeroBytes = (offset: number, length: number) =>
        exports.zeroBytes(task, range(offset, length));
      return [disk, { sizeBytes, read, zeroBytes }] as const;
    });
    const why = task.consistencyNote === null ? '' : `: ${task.consistencyNote}`;
    const notes = task.consistency === 'crash' ? [`Its disks are as after a power cut${why}`] : [];
    const source = { spec: task.spec, disks: new Map(disks), notes };
    await send(
      { ...source, verify: () => exports.finish(task) },
      { ...download, onProgress: (done) => (part = done) },
    );
  } catch (error) {
    throw (await exports.abandon(begun)) ?? error;
  } finally {
    raw.off('close', abandon);
  }
}

async function send(source: OvaSource, { reply, isInOrder, onProgress }: Download): Promise<void> {
  const parts = ovaParts(source, isInOrder);
  // What is wrong with the definition still gets an ordinary error.
  const first = (await parts.next()).value as OvaPart;
  const raw = beginDownload(reply, `${source.spec.name}.ova`);
  let failure: { readonly error: unknown } | undefined;
  async function* encoded(): AsyncGenerator<Uint8Array> {
    try {
      for (let part: OvaPart | undefined = first; part; part = (await parts.next()).value) {
        if (raw.destroyed) return;
        if ('done' in part) onProgress?.(part.done);
        if (!isInOrder) yield encode(part);
        else if ('bytes' in part && part.bytes.length > 0) yield part.bytes;
      }
    } catch (error) {
      failure = { error }; // the pipeline would destroy the reply
    }
  }
  await pipeline(encoded, raw, { end: false });
  if (failure !== undefined) throw failure.error;
  if (raw.destroyed) throw new HoldfastError('stopped', 'The client has left');
}
