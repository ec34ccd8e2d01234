// Adds disks to a running guest and removes them. The launch record names a disk before QEMU is told, and until QEMU has
// closed it. Meanwhile the disk counts as one that the guest was started without, so a migration asks QEMU about it.

import { realpath } from 'node:fs/promises';
import { asHoldfastError, isError } from '../../model/errors.ts';
import { diskNames } from '../../model/storage/disk-list.ts';
import { attachmentOf } from '../../model/vm/disk-settings.ts';
import { effectiveSettings } from '../../model/vm/effective-limits.ts';
import { withDiskPlace, withoutPlace } from '../../model/vm/hardware.ts';
import type { PathDisk } from '../../model/vm/path-disk.ts';
import { type DiskSpec, isPathDisk } from '../../model/vm/vm.ts';
import { runTool } from '../../platform/tool.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import type { DiskHotplug, DiskPresence } from '../../ports/hypervisor/disk-hotplug.ts';
import { withCompletionFilter } from '../block-copy/completion-filter.ts';
import { diskDevice, scsiControllerOf } from '../devices/disk-buses.ts';
import { emptyNodeName, type ImageLayer, nbdNode, pathNode } from '../devices/disks.ts';
import { addIoThread, mayUseIoThread } from '../devices/io-threads.ts';
import { chainNodes } from '../devices/layer-nodes.ts';
import { openLocked, withLock } from '../disk-locks.ts';
import { type GuestAccess, refuseWhileMigrating } from '../guest-access.ts';
import { imageChain } from '../jail/image-chain.ts';
import { importDisk } from '../jail/sockets.ts';
import type { DiskLock, StartedMachine } from '../machine-launch.ts';
import { PathProbes } from '../path-probes.ts';
import { ifRefused } from '../qmp/qmp.ts';
import { blockNodes, deviceId, deviceIds, hasIoThread } from '../qmp/queries.ts';
import { throttle } from '../qmp/throttle.ts';
import { guestFailed, type LaunchRecord } from '../run-files.ts';

interface LiveDisksOptions extends GuestAccess {
  /** False for a process guest, which takes any disk and has no limits. */
  readonly isQemu: boolean;
  /** Attaches a disk that the guest was started without. */
  attachAbsent(disk: ServedDisk): Promise<void>;
}

/** Above the sets of the command line and of a disk move. */
const fdSet = 10_100;
const closeTimeoutMs = 20_000;

const without = (names: readonly string[] = [], name: string) => names.filter((it) => it !== name);
const including = (names: readonly string[] = [], name: string) => [...without(names, name), name];

function withoutKey<T>(values: Readonly<Record<string, T>>, name: string): Record<string, T> {
  return Object.fromEntries(Object.entries(values).filter(([key]) => key !== name));
}

export class LiveDisks implements DiskHotplug {
  readonly #options: LiveDisksOptions;

  constructor(options: LiveDisksOptions) {
    this.#options = options;
  }

  get changed(): readonly string[] {
    return Object.keys(this.#changes);
  }

  get served(): readonly string[] {
    return this.changed.filter((name) => this.#changes[name]?.isServed === true);
  }

  get #changes(): NonNullable<LaunchRecord['diskChanges']> {
    return this.#options.record()?.diskChanges ?? {};
  }

  async refusal(disk: DiskSpec): Promise<string | null> {
    const { record, isQemu } = this.#options;
    const machine = record()?.machine;
    if (machine === undefined) return 'an older release has started its guest';
    if (!isQemu) return null;
    if (disk.bus === 'sata') return 'a SATA disk cannot be hot-plugged';
    if (machine.diskLayout === undefined) return 'its guest has no ports for hot-plugging disks';
    if (diskNames.indexOf(disk.name) >= machine.diskLayout.ports) {
      return 'its guest has no free port left; it gets more at each start';
    }
    if (disk.bus === 'scsi' && (machine.controllers?.scsi ?? 0) === 0) {
      return 'its guest was started without a SCSI hard disk, so it has no SCSI controller for one';
    }
    if (!isPathDisk(disk)) return null;
    return this.#image(disk).then(
      () => null,
      (error: Error) => error.message,
    );
  }

  async plug(
    disk: DiskSpec,
    socket: string | null,
    layers: readonly ServedDisk[] = [],
  ): Promise<void> {
    const { record, attachAbsent, betweenChanges } = this.#options;
    const { name } = disk;
    const isExpected = record()?.machine?.diskOrder.includes(name) !== false;
    if (socket !== null && isExpected && !this.changed.includes(name)) {
      if (layers.length === 0) return attachAbsent({ name, socket });
      // QEMU merges no layer that lies below the node of a placeholder.
      if ((await blockNodes(this.#options.qmp())).has(emptyNodeName(name))) {
        throw guestFailed('a disk with snapshots cannot take the place of its placeholder');
      }
    }
    const refusal = await this.refusal(disk);
    if (refusal !== null) throw guestFailed(refusal);
    await betweenChanges(async () => {
      refuseWhileMigrating(this.#options);
      if ((await this.#presence(name)) !== 'absent') return;
      try {
        await this.#add(disk, socket, layers);
      } catch (error) {
        if (isError(error, 'guest-failed')) await this.#presence(name);
        throw error;
      }
    });
  }

  unplug(name: string): Promise<void> {
    const { qmp, record, isQemu, betweenChanges } = this.#options;
    return betweenChanges(async () => {
      refuseWhileMigrating(this.#options);
      const before = record();
      const machine = before?.machine;
      if (before === null || machine === undefined) {
        throw guestFailed('an older release has started its guest');
      }
      if (machine.attachments?.[name]?.bus === 'sata') {
        throw guestFailed('a SATA disk cannot be unplugged');
      }
      if (isQemu && machine.diskLayout === undefined) {
        throw guestFailed('its guest has no ports for hot-plugging disks');
      }
      await this.#recordLeaving(name);
      // QEMU refuses a disk that has gone, and a repeated request for a few seconds. `presence` tells the outcome.
      await qmp()
        .execute('device_del', { id: deviceId(name) })
        .catch(ifRefused);
    });
  }

  /** Records the disks whose devices QEMU no longer has as leaving, and returns them. `presence` then closes each. */
  findLeft(): Promise<string[]> {
    const { qmp, record, betweenChanges } = this.#options;
    return betweenChanges(async () => {
      const { machine, disks = [] } = record() ?? {};
      if (machine?.diskLayout === undefined) return [];
      const devices = await deviceIds(qmp());
      const left = machine.diskOrder.filter(
        (name) =>
          diskNames.includes(name) && disks.includes(name) && !devices.includes(deviceId(name)),
      );
      for (const name of left) await this.#recordLeaving(name);
      return left;
    });
  }

  async #recordLeaving(name: string): Promise<void> {
    const { record, save } = this.#options;
    const machine = record()?.machine;
    if (machine === undefined) return;
    await save({
      diskChanges: { ...this.#changes, [name]: { ...this.#changes[name], isLeaving: true } },
      machine: { ...machine, absentDisks: including(machine.absentDisks, name) },
    });
  }

  presence(name: string): Promise<DiskPresence> {
    return this.#options.betweenChanges(() => this.#presence(name));
  }

  async #presence(name: string): Promise<DiskPresence> {
    const qmp = this.#options.qmp();
    if ((await deviceIds(qmp)).includes(deviceId(name))) {
      return this.#changes[name]?.isLeaving === true ? 'leaving' : 'attached';
    }
    refuseWhileMigrating(this.#options);
    // Those of a placeholder and of moves, each after the node above it.
    const isOwn = (node: string): boolean => node === name || node.startsWith(`${name}-`);
    // Layers come first, from the top down.
    const height = (node: string): number => Number(/-s(\d+)$/.exec(node)?.[1] ?? 0);
    const nodes = [...(await blockNodes(qmp))].filter(isOwn).sort();
    for (const node of nodes.sort((a, b) => height(b) - height(a))) {
      await qmp.execute('blockdev-del', { 'node-name': node }, closeTimeoutMs).catch(ifRefused);
    }
    // QEMU frees a device a moment after it has gone.
    if ([...(await blockNodes(qmp))].some(isOwn)) return 'leaving';
    await this.#forget(name);
    return 'absent';
  }

  async #add(disk: DiskSpec, socket: string | null, layers: readonly ServedDisk[]): Promise<void> {
    const { qmp, record, save, isQemu } = this.#options;
    const { name } = disk;
    const { limits } = effectiveSettings(disk);
    const { machine, disks, jail, physicalBlockBytes = 512, diskLimits } = record() as LaunchRecord;
    await save({
      disks: including(disks, name),
      machine: machine && withDisk(machine, disk),
      diskChanges: { ...this.#changes, [name]: socket === null ? {} : { isServed: true } },
      ...(limits && { diskLimits: { ...diskLimits, [name]: limits } }),
    });
    if (isPathDisk(disk)) await this.#addLockedFile(disk);
    else {
      const chain: ServedDisk[] = [];
      for (const served of [{ name, socket: socket as string }, ...layers]) {
        chain.push(await importDisk(jail, served));
      }
      for (const node of chainNodes(chain.map(nbdNode))) await qmp().execute('blockdev-add', node);
    }
    const source = socket === null ? 'path' : 'served';
    const needsThread =
      (disk.bus ?? 'virtio') === 'virtio' && mayUseIoThread(source, qmp().version);
    const ioThread = needsThread ? await addIoThread(qmp(), name, machine) : undefined;
    const wiring = { ioThread, controllers: machine?.controllers };
    const [driver, properties] = diskDevice(name, source, physicalBlockBytes, disk, wiring);
    const drive = layers.at(-1)?.name ?? name;
    await qmp().execute('device_add', {
      driver,
      ...properties,
      drive,
      ...(!isQemu && { bus: 'added' }),
    });
    if (limits !== undefined && isQemu) await throttle(qmp(), { [name]: limits });
  }

  async #addLockedFile(disk: PathDisk): Promise<void> {
    const { record, save } = this.#options;
    const lock = await openLocked(this.#options, disk, (it) => this.#addFile(disk, it));
    const locks = record()?.diskLocks;
    if (locks !== undefined) await save({ diskLocks: withLock(locks, disk.name, lock) });
  }

  /** A jailed guest can open no file, so it gets a descriptor. */
  async #addFile(disk: PathDisk, lock?: DiskLock): Promise<void> {
    const { qmp, record, guardPath, files } = this.#options;
    const image = await this.#image(disk);
    const controller = scsiControllerOf(disk.name, record()?.machine?.controllers?.scsi ?? 1);
    const needsFilter =
      disk.bus === 'scsi' &&
      !mayUseIoThread('path', qmp().version) &&
      (await hasIoThread(qmp(), controller));
    const add = (path: string) => {
      const node = pathNode(disk, image.kind, qmp().version, lock, { ...image, path });
      return qmp().execute('blockdev-add', needsFilter ? withCompletionFilter(node) : { ...node });
    };
    if (record()?.jail === undefined) return void (await add(disk.path));
    const removeSet = () => qmp().execute('remove-fd', { 'fdset-id': fdSet }).catch(ifRefused);
    await removeSet();
    try {
      const pass = ['--pass-file', files.screenSocket, String(fdSet), await realpath(disk.path)];
      await runTool(guardPath, pass);
    } catch (error) {
      throw asHoldfastError(error, 'guest-failed');
    }
    try {
      await add(`/dev/fdset/${fdSet}`);
    } finally {
      await removeSet(); // the node has a duplicate
    }
  }

  async #image(disk: PathDisk): Promise<ImageLayer> {
    const { clock } = this.#options;
    const kind = await new PathProbes(clock).probe(disk.path);
    if (typeof kind !== 'string') throw guestFailed(`${disk.path}: ${kind.problem}`);
    const image = await imageChain(disk, kind, { clock, privatePaths: [] });
    if (!image.backing && image.dataFile === undefined) return image;
    throw guestFailed('an image with a backing file or a data file cannot be hot-plugged');
  }

  async #forget(name: string): Promise<void> {
    const { record, save, holdImages } = this.#options;
    const { machine, disks = [], diskLimits, diskLocks } = record() ?? {};
    if (machine === undefined || !machine.diskOrder.includes(name)) return;
    if (diskLocks?.[name] !== undefined) await holdImages(); // closes the holder's descriptor too
    await save({
      ...(diskLocks && { diskLocks: withLock(diskLocks, name, undefined) }),
      disks: without(disks, name),
      machine: withoutDisk(machine, name),
      diskChanges: { ...this.#changes, [name]: {} },
      ...(diskLimits && { diskLimits: withoutKey(diskLimits, name) }),
    });
  }
}

function withDisk(machine: StartedMachine, disk: DiskSpec): StartedMachine {
  const { name } = disk;
  const { hardware, diskOrder, absentDisks, attachments } = machine;
  const attachment = attachmentOf(disk);
  return {
    ...machine,
    diskOrder: diskNames.filter((one) => one === name || diskOrder.includes(one)),
    absentDisks: including(absentDisks, name),
    ...(hardware && { hardware: withDiskPlace(hardware, name, diskNames.indexOf(name)) }),
    ...(Object.keys(attachment).length > 0 && {
      attachments: { ...attachments, [name]: attachment },
    }),
  };
}

function withoutDisk(machine: StartedMachine, name: string): StartedMachine {
  const { hardware, diskOrder, absentDisks, attachments, diskLayout } = machine;
  return {
    ...machine,
    diskOrder: without(diskOrder, name),
    absentDisks: without(absentDisks, name),
    ...(hardware && { hardware: withoutPlace(hardware, name) }),
    ...(attachments && { attachments: withoutKey(attachments, name) }),
    ...(diskLayout && {
      diskLayout: { ...diskLayout, placeholders: without(diskLayout.placeholders, name) },
    }),
  };
}
