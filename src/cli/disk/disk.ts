// `holdfast disk ...`: list, add and remove disks, change a disk's policy, move it, export it to a file, or serve it to NBD clients.

import { resolve } from 'node:path';
import { Command, Option } from '@commander-js/extra-typings';
import { ApiError } from '../../api/client/client.ts';
import { lackText } from '../../model/backup/losses.ts';
import { exportDisk, lacksFileOf } from '../images/export.ts';
import { formatFor, formatOption } from '../images/image-file.ts';
import { UsageError } from '../shell/failure.ts';
import { recordText } from '../shell/formats.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { diskCommand, vmCommand } from '../shell/subjects.ts';
import { showView, watchOption } from '../shell/watch.ts';
import { diskEntries, diskTable, withoutParts } from '../tables/disk.ts';
import { sortOption, usedNote, usedSpaceOf, withUsed } from '../tables/used-space.ts';
import { resultOf, waitForTask } from '../tasks/wait-for-task.ts';
import { parseDiskName } from '../values/disk-name.ts';
import { addAccept } from './accept-command.ts';
import { addDiskChanges } from './disk-changes.ts';
import { addDiskSet } from './disk-set.ts';
import { addResize } from './resize-command.ts';

export function diskCommands(session: Session): Command {
  const disk = new Command('disk')
    .description(
      'List, add, remove, resize, move, export and serve VM disks, and change their settings',
    )
    .examples('holdfast disk export web/disk0 web.qcow2');
  addList(disk, session);
  addDiskChanges(disk, session);
  addMove(disk, session);
  addDiskSet(disk, session);
  addResize(disk, session);
  addFlatten(disk, session);
  addSetPolicy(disk, session);
  addUnpin(disk, session);
  addAccept(disk, session);
  addExport(disk, session);
  addServe(disk, session);
  return disk;
}

function addUnpin(disk: Command, session: Session): void {
  vmCommand(disk, 'unpin', 'vm')
    .description("Let a VM's replicas and voters leave the hosts that --storage-hosts chose")
    .note(
      'They spread over the sites while the VM runs, once no host has come or gone for a tenth of `repairDelay`: by default 6 minutes.',
    )
    .examples('holdfast disk unpin db')
    .action(async (vm) => {
      await session.call('POST /v1/vms/:vm/unpin', { vm });
      const progress = '`holdfast object list --problems` shows what has yet to move';
      session.print({ vm }, () => `Unpinned the disks of ${vm}. ${progress}.\n`);
    });
}

function addSetPolicy(disk: Command, session: Session): void {
  diskCommand(disk, 'set-policy')
    .description("Change a disk's storage policy, also while its VM runs")
    .argument('<policy>', 'name of a policy, see `holdfast policy list`')
    .note('The data moves in the background. `holdfast object show` shows the progress.')
    .examples('holdfast disk set-policy web/disk0 mirror-3')
    .action(async (name, policy) => {
      const object = await session.call('POST /v1/vms/:vm/disks/:disk/policy', {
        ...parseDiskName(name),
        body: { policy },
      });
      session.print(object, () => {
        const state =
          object.problems.length === 0
            ? 'The disk meets it.'
            : `The copies that it needs are being made in the background. \`holdfast object show ${name}\` shows the progress, and what is missing.`;
        return `Set the policy of ${name} to ${policy}. ${state}\n`;
      });
    });
}

function addExport(disk: Command, session: Session): void {
  diskCommand(disk, 'export')
    .description('Copy a disk of a powered-off VM, or of a snapshot, into an image file')
    .argument('<file>', 'the image to write')
    .addOption(formatOption())
    .option('--force', 'replace the file if it exists')
    .option('--snapshot <snapshot>', 'copy the disk as this snapshot has it; the VM may run')
    .option('--skip-unreadable', 'copy around blocks that no replica can read, and list them')
    .examples(
      'holdfast disk export web/disk0 web.qcow2',
      'holdfast disk export web/disk0 web.qcow2 --snapshot before-upgrade',
    )
    .action(async (name, target, options) => {
      const place = parseDiskName(name);
      const file = resolve(target);
      const format = formatFor(file, options.format);
      const { snapshot, skipUnreadable = false, force: overwrite = false } = options;
      const request = { ...place, snapshot, skipUnreadable, file, format, overwrite };
      const client = await session.hostClient('disk export');
      using stop = interruption('The export', `${file} was not written.`);
      const { sizeBytes, lacks } = await exportDisk(session, client, request, stop.signal);
      const result = { ...place, file, format, sizeBytes, ...(lacks && { lacks }) };
      const lack = lacks ? `It ${lackText(lacks)}.\n${lacksFileOf(file)} has the list.\n` : '';
      session.print(result, () => `Exported ${name} to ${file} (${format}).\n${lack}`);
    });
}

function addServe(disk: Command, session: Session): void {
  diskCommand(disk, 'serve')
    .description('Serve a disk of a powered-off VM, or of a snapshot, over NBD, until Ctrl-C')
    .requiredOption(
      '--socket <path>',
      'Unix socket to create; clients use nbd+unix:///?socket=PATH',
    )
    .option('--read-only', 'refuse writes')
    .option(
      '--snapshot <snapshot>',
      'serve the disk as this snapshot has it, read-only; the VM may run',
    )
    .note(
      'The VM cannot start or migrate meanwhile. If it runs, use the command on its host. --context and the global --socket must come before `disk`, because this command has its own --socket.',
    )
    .examples(
      'holdfast disk serve web/disk0 --socket /tmp/web.sock --read-only',
      'holdfast disk serve web/disk0 --socket /tmp/web.sock --snapshot nightly',
    )
    .action(async (name, { socket, readOnly = false, snapshot }) => {
      const place = parseDiskName(name);
      const stop = new AbortController();
      // A second signal ends the process at once; what was written may not be durable then.
      const interrupted = (): void => stop.abort();
      process.once('SIGINT', interrupted).once('SIGTERM', interrupted);
      session.io.closed.addEventListener('abort', interrupted, { once: true });
      try {
        const client = await session.hostClient('disk serve');
        const body = { socket: resolve(socket), readOnly, ...defined({ snapshot }) };
        const ended = await client.serveDisk(place, body, {
          signal: stop.signal,
          onServing: (reply) => {
            const url = `nbd+unix:///${reply.disk}?socket=${reply.socket}`;
            const mode = reply.readOnly ? ', read-only' : '';
            const of = snapshot === undefined ? '' : ` of snapshot ${snapshot}`;
            if (session.json) session.io.out(recordText(session.format, reply));
            else
              session.io.out(
                `Serving ${reply.vm}/${reply.disk}${of} at ${url}${mode}. Press Ctrl-C to stop.\n`,
              );
          },
        });
        if (ended !== null) throw new ApiError(ended);
      } finally {
        process.off('SIGINT', interrupted).off('SIGTERM', interrupted);
      }
    });
}

function addMove(disk: Command, session: Session): void {
  diskCommand(disk, 'move')
    .description('Move a disk of a VM to other storage')
    .requiredOption(
      '--to <storage>',
      'builtin, a storage, or the absolute path of a file to create',
    )
    .option('--policy <name>', 'storage policy in the built-in store (default: the default policy)')
    .option('--no-wait', 'return when the move has begun')
    .note(
      'The former disk is deleted, unless it is a file or an adopted image. A path must be on storage that all hosts share. Ctrl-C ends only the wait; `holdfast task cancel` ends the move.',
    )
    .examples('holdfast disk move db/disk0 --to fast', 'holdfast disk move db/disk0 --to builtin')
    .action(async (name, { to, policy, wait }) => {
      const place = parseDiskName(name);
      const begun = await session.call('POST /v1/vms/:vm/disks/:disk/move', {
        ...place,
        body: { to, policy },
      });
      if (!wait) return session.print(begun, () => `Moving ${name} to ${to}: task ${begun.id}.\n`);
      const task = await waitForTask(session, begun);
      session.print(task, () => (task.error === null ? `Moved ${name} to ${to}.\n` : ''));
      if (task.error !== null) throw new ApiError(task.error);
    });
}

function addList(disk: Command, session: Session): void {
  disk
    .command('list')
    .description('List the disks of VMs, with their space, replicas and state')
    .argument('[vm]', 'only the disks of this VM')
    .option('--layers', 'also list the layers and the other objects of snapshots')
    .addOption(new Option('--vm <name>').hideHelp()) // as `object list` has it
    .addOption(watchOption())
    .addOption(sortOption())
    .note(usedNote)
    .examples('holdfast disk list --sort used', 'holdfast disk list web')
    .action(async (name, options) => {
      if (name !== undefined && options.vm !== undefined) throw new UsageError('Name only one VM.');
      const vm = name ?? options.vm;
      await showView(session, {
        watch: options.watch,
        async load(client) {
          // Objects first: that request waits until the host knows all VMs.
          const objects = await client.call('GET /v1/objects', { query: { vm } });
          const vms = vm === undefined ? await client.vms() : [await client.vm(vm)];
          const usesCeph = vms.some(({ spec }) => spec.disks.some((one) => 'image' in one));
          const storages = usesCeph ? await client.call('GET /v1/storages') : [];
          const entries = diskEntries(vms, objects, storages);
          const space = await usedSpaceOf(client, vm);
          const byName = new Map(space.vms.map(({ name, disks }) => [name, disks]));
          return withUsed(
            options.layers ? entries : withoutParts(entries),
            (entry) => byName.get(entry.vm)?.find((one) => one.disk === entry.disk),
            options.sort,
          );
        },
        text: (disks) => diskTable(session.io, disks),
      });
    });
}

function addFlatten(disk: Command, session: Session): void {
  diskCommand(disk, 'flatten')
    .description('Make a linked disk independent of its parent, also while its VM runs')
    .option('--no-wait', 'return when the copy has begun')
    .note(
      'Ceph copies the data that the disk still shares, so the pool needs room for it. Earlier snapshots and clones of the disk keep its parent until they are removed. Ctrl-C ends only the wait; `holdfast task cancel` ends the copy.',
    )
    .examples('holdfast disk flatten web/disk0')
    .action(async (name, { wait }) => {
      const begun = await session.call('POST /v1/vms/:vm/disks/:disk/flatten', parseDiskName(name));
      if (!wait) return session.print(begun, () => `Flattening ${name}: task ${begun.id}.\n`);
      const result = await resultOf(session, begun);
      const text = result.wasLinked ? `Flattened ${name}.\n` : `${name} is not linked.\n`;
      session.print(result, () => text);
    });
}
