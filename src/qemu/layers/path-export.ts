// Serves a disk at a path over NBD, without a guest. The image is untrusted, so it is parsed in a guest's jail, which gets
// its files as descriptors. qemu-storage-daemon cannot take those, so this is a QEMU without a machine.

import { chmod, mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import { roundSize } from '../../model/quantities.ts';
import { clusterBytes } from '../../ports/capture/copy-before-write.ts';
import type { PathExport, PathExportRequest } from '../../ports/hypervisor/disk-layers.ts';
import { type ImageLayer, imageNode } from '../devices/disks.ts';
import { sandbox } from '../devices/options.ts';
import { imageChain } from '../jail/image-chain.ts';
import { imageToolJail } from '../jail/jailed-command.ts';
import type { JailSettings } from '../jail/jailer.ts';
import { pathKind } from '../path-kind.ts';
import { testLock } from '../path-lock.ts';
import { stepTimeoutMs } from '../qmp/block-job.ts';
import type { QmpClient } from '../qmp/qmp.ts';
import { removeStale, StorageDaemon, type StorageDaemonOptions } from './storage-daemon.ts';

export interface PathExportOptions extends StorageDaemonOptions {
  /** The QEMU that runs the guests. */
  readonly program: string;
}

const node = 'image';

export async function servePath(
  options: PathExportOptions,
  request: PathExportRequest,
): Promise<PathExport> {
  const { socket, exportName: name, access } = request;
  const writable = access === 'write';
  await removeStale(socket);
  const home = await mkdtemp(join(options.runDir, '.tool-'));
  let tool: StorageDaemon | undefined;
  const close = async (): Promise<void> => {
    await tool?.stop();
    await removeStale(socket).catch(() => undefined);
  };
  try {
    const jail = await options.jail();
    const own = jail === null ? home : join(home, 'jail');
    await mkdir(own, { recursive: true });
    const { image, jailOptions, fdSets } = await grant(options, request, jail, home);
    tool = await StorageDaemon.launch(options, options.program, (monitor) => [
      ...jailOptions,
      ...commandOf(options.program, monitor),
      ...fdSets,
    ]);
    const qmp = tool.qmp();
    // The socket leaves the jail before the image is opened: until then the process can be trusted.
    const addr = { type: 'unix', data: { path: join(home, 'nbd') } };
    await qmp.execute('nbd-server-start', { addr });
    await chmod(join(own, 'nbd'), 0o600);
    await rename(join(own, 'nbd'), socket);
    const isLocked =
      writable && (await testLock(options, request.disk.path)).state !== 'unsupported';
    const mode = isLocked ? 'plain' : writable ? 'write' : 'read';
    const added = { ...imageNode(image, qmp.version, mode), 'node-name': node };
    await qmp.execute('blockdev-add', added, stepTimeoutMs);
    if (access === 'readBesideGuest') await assertSmallClusters(qmp);
    const served = { type: 'nbd', id: 'export', 'node-name': node, name, writable };
    await qmp.execute('block-export-add', served);
    return { ended: tool.exited, close };
  } catch (error) {
    await close();
    throw error;
  } finally {
    await rm(home, { recursive: true, force: true }).catch(() => undefined);
  }
}

async function grant(
  { program, clock, runDir }: PathExportOptions,
  { disk, access }: PathExportRequest,
  jail: JailSettings | null,
  home: string,
): Promise<{ image: ImageLayer; jailOptions: readonly string[]; fdSets: readonly string[] }> {
  const kind = await pathKind(disk.path, clock);
  if (typeof kind !== 'string') throw new Error(kind.problem);
  if (jail === null) return { image: { ...disk, kind }, jailOptions: [], fdSets: [] };
  const privatePaths = [runDir, ...(jail.privatePaths ?? [])];
  const image = await imageChain(disk, kind, { clock, privatePaths });
  return imageToolJail(program, jail, { image, home, isWritable: access === 'write' });
}

function commandOf(program: string, monitor: string): string[] {
  return [
    ['--listen', monitor, '--', program],
    ['-machine', 'none', '-nodefaults', '-no-user-config', '-display', 'none', '-S', ...sandbox],
    ['-chardev', 'socket,id=export,fd=3,server=on,wait=off', '-qmp', 'chardev:export'],
  ].flat();
}

interface NodeInfo {
  readonly 'node-name': string;
  readonly image: {
    readonly 'cluster-size'?: number;
    readonly 'format-specific'?: { readonly data: { readonly 'extended-l2'?: boolean } };
  };
}

/** The guest's QEMU may widen a write of zeros to a whole cluster, and reuse its space. With cached tables, this process
 * would then read foreign data where the guest has not written. */
async function assertSmallClusters(qmp: QmpClient): Promise<void> {
  const nodes = (await qmp.execute('query-named-block-nodes', { flat: true })) as NodeInfo[];
  const image = nodes.find((one) => one['node-name'] === node)?.image;
  const bytes = image?.['cluster-size'] ?? 0;
  if (bytes <= clusterBytes || image?.['format-specific']?.data['extended-l2'] === true) return;
  const text = `a qcow2 image with clusters of ${roundSize(bytes)} can only be read while its VM is off`;
  const hint = 'Stop the VM, or move the disk with `holdfast disk move`.';
  throw new HoldfastError('bad-request', text, { hint });
}
