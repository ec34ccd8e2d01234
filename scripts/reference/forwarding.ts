// The forwarded requests, for docs/reference/operations.md. Each feature registers its own when a host starts, so they
// are found in the manager's source.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { described, table } from './markdown.ts';

const commands = {
  createVm: '`vm create`',
  showVm: '`vm show`',
  changeVm: '`vm set`',
  setBoot: '`vm set`, for what the VM boots',
  setRequired: '`vm set`, for whether a disk is required',
  setCdromEjected: '`vm cdrom eject --keep`, and `vm cdrom insert` without an image',
  insertIso: '`vm cdrom insert`',
  ejectIso: '`vm cdrom eject --discard`',
  startVm: '`vm start`, `vm resume`',
  stopVm: '`vm stop`',
  suspendVm: '`vm suspend`',
  rebootVm: '`vm reboot`',
  resetVm: '`vm reset`',
  startMigration: '`vm migrate`',
  cancelMigration: '`vm migrate --cancel`',
  cloneVm: '`vm clone`',
  readMetadata: '`vm metadata get`',
  setMetadata: '`vm metadata set`',
  discardVm: '`vm remove`',
  checkDiscard: 'The check before a question that promises the recycle bin',
  removeVm: '`share create`, when it removes a VM that does not start',
  addDisk: '`disk add`, without a file',
  copyDisk: '`disk add`, with `--copy` or `--backup`',
  moveDisk: '`disk move`',
  resizeDisk: '`disk resize`',
  flattenDisk: '`disk flatten`',
  setDiskPolicy: '`disk set-policy`',
  unpinDisks: '`disk unpin`',
  acceptBlocks: '`disk accept`',
  removeDisk: '`disk remove`',
  createSnapshot: '`snapshot create`',
  listSnapshots: '`snapshot list`',
  setSnapshotExpiry: '`snapshot set`',
  revertSnapshot: '`snapshot revert`',
  removeSnapshot: '`snapshot remove`',
  createBackup: '`backup create`',
  replaceDisks: '`backup restore --replace`',
  beginRestore: '`backup restore`',
  cancelLiveRestore: '`backup live cancel`',
  acceptLiveRestore: '`backup live accept`',
  setSchedule: '`backup schedule set`',
  runSchedule: '`backup schedule run`',
  pauseSchedule: '`backup schedule pause` and `resume`',
  removeSchedule: '`backup schedule remove`',
};

function forwardedMethods(): string[] {
  const folder = join(import.meta.dirname, '../../src/manager');
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts') && !file.endsWith('.test.ts'))
    .map((file) => readFileSync(join(folder, file), 'utf8'))
    .flatMap((source) => source.match(/(?<=\b(?:routed|offer)\(\s*')\w+/g) ?? []);
}

export function forwardingSection(): string[] {
  return [
    '## Forwarded requests',
    'While the storage network is split, a host that cannot reach a VM [forwards](../internals/protocols/forwarding.md) these requests to one that can.',
    table(['request', 'command'], described(forwardedMethods(), commands)),
  ];
}
