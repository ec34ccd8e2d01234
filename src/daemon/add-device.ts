// Initialises a mounted file system or a blank drive as a data device of this host. Only an operator does this. The daemon
// never initialises a device, because an empty directory may be the mount point of a device that is not mounted.

import { readdir, readFile, realpath, stat, statfs } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { isMap, isSeq } from 'yaml';
import type { DeviceClass } from '../model/device.ts';
import { asHoldfastError, HoldfastError, isError } from '../model/errors.ts';
import type { StoreId } from '../model/ids.ts';
import type { MountFault } from '../model/monitoring/mount-faults.ts';
import { succeeds } from '../model/primitives/succeeds.ts';
import { openExistingFolder } from '../platform/disk/disk.ts';
import { createRandom } from '../platform/random.ts';
import { identityFile } from '../ports/device.ts';
import { initialiseDevice } from '../storage/devices/identity.ts';
import { storeFolder } from '../storage/devices/open.ts';
import { adoptDrive, type DriveContent, examineDrive } from '../storage/found/adoption.ts';
import { folderOf } from '../storage/found/folders.ts';
import { editableDocument } from '../yaml/documents.ts';
import { type HostConfig, parseConfig, readConfig, statePaths } from './config.ts';
import { readConfigText, whileConfigLocked, writeConfig } from './config-change.ts';
import { type Formatting, withFormattedDrive } from './drives/format-drive.ts';
import { mountFaults } from './drives/mount-faults.ts';

export interface NewDevice {
  readonly configFile: string;
  readonly path: string;
  readonly class: DeviceClass;
  /** The capacity as it is to be written in the configuration: `400GiB`. */
  readonly capacity?: string;
  /** Whether the device may be on the same file system as the folder that it is in. */
  readonly sharesFileSystem?: boolean;
  /** The folder has the files of another store, which become found replicas. */
  readonly adopts?: boolean;
  /** The cluster that such a store belongs to, if it is not this host's. */
  readonly fromCluster?: string | undefined;
  /** The blank drive that is first formatted, and mounted at `path`. */
  readonly formatting?: Formatting;
}

export interface AddedDevice {
  readonly device: string;
  readonly path: string;
  /** The configuration already had this path with the same class and capacity: a running daemon picks the device up by
   * itself. */
  readonly wasConfigured: boolean;
  readonly isAdopted?: true;
  /** What /etc/fstab would do wrong with the device at the next boot. */
  readonly mountFault?: MountFault;
}

/** Makes a folder a device and writes it into the configuration. Rejects with `conflict` if the folder is in use, not
 * empty, or not a file system of its own. Only tests have another `root` for /etc and /run. */
export function addDevice(wanted: NewDevice, root = '/'): Promise<AddedDevice> {
  return whileConfigLocked(wanted.configFile, () => addLocked(wanted, root));
}

async function addLocked(wanted: NewDevice, root: string): Promise<AddedDevice> {
  const config = await readConfig(wanted.configFile);
  if (config.kind === 'witness') {
    throw new HoldfastError('bad-request', `${config.name} is a witness, which holds no data`);
  }
  const path = resolve(wanted.path);
  await assertNoOtherStore(config, path);
  // Check that the device can be written into the configuration before anything is created.
  await withDevice(config, path, wanted, null);
  const add = () => addMounted(config, path, wanted);
  if (wanted.formatting) return withFormattedDrive(wanted.formatting, path, add, root);
  const added = await add();
  // The device is added, whatever becomes of this advice.
  const [mountFault] = await mountFaults({ ...config, devices: [{ path }] }, root).catch(() => []);
  return { ...added, ...(mountFault && { mountFault }) };
}

async function addMounted(
  config: HostConfig,
  path: string,
  wanted: NewDevice,
): Promise<AddedDevice> {
  const known = config.devices.find((one) => one.path === path);
  // A store lies deep in its drive, and its files show that the drive is mounted.
  const isStore = wanted.adopts === true || (await exists(join(path, storeFolder)));
  await assertOwnFileSystem(path, wanted.sharesFileSystem === true || isStore);
  await assertLocal(path);
  const { device, isAdopted } = await initialise(config, path, wanted);
  const text = await withDevice(config, path, wanted, device);
  const now = parseConfig(text, config.file).devices.find((one) => one.path === path);
  const isAsBefore = known?.class === now?.class && known?.capacityBytes === now?.capacityBytes;
  if (!isAsBefore || known?.id !== device) await writeConfig(config.file, text);
  return { device, path, wasConfigured: isAsBefore, ...(isAdopted && { isAdopted }) };
}

async function initialise(
  config: HostConfig,
  path: string,
  wanted: NewDevice,
): Promise<{ readonly device: StoreId; readonly isAdopted?: true }> {
  const disk = await openExistingFolder(path).catch((error: unknown) => {
    throw isError(error, 'conflict')
      ? new HoldfastError('conflict', `${path} is in use by a running daemon`, { cause: error })
      : asHoldfastError(error);
  });
  try {
    const { cluster, name: host } = config;
    const newId = (): string => createRandom().id();
    const found = await examineDrive(disk);
    if (found === null) {
      if (wanted.adopts !== true)
        return await initialiseDevice(disk, { cluster, host, id: newId() });
      throw new HoldfastError('conflict', 'it has no files of a Holdfast device', {
        hint: 'Mount the drive there. For a new, empty drive, leave out --adopt.',
      });
    }
    const obstacle = await obstacleToUse(config, path, found);
    // The device was removed, or an earlier command was interrupted before it had written the configuration.
    if (obstacle === null) return { device: found.store as StoreId };
    assertConsent(config, wanted, found, obstacle);
    const { device } = await adoptDrive(disk, found, { cluster, host, newId });
    return { device, isAdopted: true };
  } catch (cause) {
    const { message, hint } = asHoldfastError(cause);
    const text = `Cannot initialise ${path} as a device: ${message}`;
    throw new HoldfastError('conflict', text, { cause, ...(hint && { hint }) });
  } finally {
    disk.close();
  }
}

/** Why the drive cannot be a device of this host under the id that it has; null if it can. */
async function obstacleToUse(
  config: HostConfig,
  path: string,
  { kind, cluster, host, store, isRolledBack }: DriveContent,
): Promise<string | null> {
  if (kind === 'remains' || store === null) return 'it has replicas or votes, but no intact label';
  if (kind === 'mainDevice') return `it is a store of host ${host}`;
  if (cluster !== config.cluster || host !== config.name)
    return `it is already device ${store} of host ${host} in cluster ${cluster}`;
  if (isRolledBack) return `it is an old copy of device ${store}`;
  const replicasAt = (root: string) => readdir(join(root, 'components')).catch((): string[] => []);
  const replicas = new Set(await replicasAt(path));
  // A copy might be opened first, and what was written since would count as old.
  for (const other of config.devices.filter((one) => one.path !== path)) {
    const identity = await readFile(join(other.path, identityFile), 'utf8').catch(() => '');
    const isShared = (await replicasAt(other.path)).some((name) => replicas.has(name));
    if (identity.includes(store) || isShared || (await exists(join(other.path, folderOf(store)))))
      return `it has the same device as ${other.path}, or a copy of it`;
  }
  return null;
}

function assertConsent(
  config: HostConfig,
  { adopts, fromCluster = config.cluster }: NewDevice,
  { kind, cluster }: DriveContent,
  obstacle: string,
): void {
  if (kind === 'dataDevice' && cluster !== config.cluster && cluster !== fromCluster) {
    const hint = `If that cluster is lost, add --from-cluster ${cluster} to take the drive over. Its replicas are kept.`;
    throw new HoldfastError('conflict', obstacle, { hint });
  }
  if (adopts === true) return;
  const votes = kind === 'mainDevice' ? ', but its votes never count again' : '';
  const hint = `If it will not return to its place, add --adopt to take it over. Its replicas are kept${votes}.`;
  throw new HoldfastError('conflict', obstacle, { hint });
}

const exists = (path: string): Promise<boolean> => succeeds(stat(path));

/** Rejects if the folder is this host's own store, or has a store further down. */
async function assertNoOtherStore(config: HostConfig, path: string): Promise<void> {
  const own = await stat(statePaths(config.dataDir).store).catch(() => null);
  for (const below of ['', 'store', 'data/store', 'var/lib/holdfast/data/store']) {
    const store = join(path, below);
    const found = await stat(store).catch(() => null);
    if (found !== null && found.dev === own?.dev && found.ino === own.ino) {
      throw new HoldfastError('conflict', `${store} is the main device of ${config.name}`, {
        hint: 'To adopt a store that the host refuses, move its contents to another directory first.',
      });
    }
    if (below === '' || !(await exists(join(store, storeFolder)))) continue;
    throw new HoldfastError('conflict', `${path} contains the store of a host`, {
      hint: `To use its replicas, give the path ${store} and --adopt.`,
    });
  }
}

async function assertOwnFileSystem(path: string, mayShare: boolean): Promise<void> {
  try {
    const place = await realpath(path);
    const [own, around] = await Promise.all([stat(place), stat(dirname(place))]);
    if (!own.isDirectory()) throw new HoldfastError('bad-request', `${path} is not a directory`);
    if (mayShare || own.dev !== around.dev) return;
  } catch (cause) {
    if (cause instanceof HoldfastError) throw cause;
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new HoldfastError('bad-request', `${path} cannot be used: ${why}`, { cause });
  }
  throw new HoldfastError('conflict', `Nothing is mounted at ${path}`, {
    hint: 'Mount the device first, or use --skip-mount-check for a plain directory.',
  });
}

/** File systems that another machine or process serves, by their numbers in statfs(2). */
const remoteFileSystems: Readonly<Record<number, string>> = {
  0x6969: 'NFS',
  0x517b: 'SMB',
  0xff534d42: 'CIFS',
  0xfe534d42: 'SMB',
  0x65735546: 'FUSE',
  0x01021997: '9P',
  0x00c36400: 'CephFS',
};

/** Rejects if the folder is on a file system that another machine or process serves. While a network hangs, all calls
 * to what is behind it hang, and with them a daemon that starts a program: the kernel closes the daemon's files
 * first. */
async function assertLocal(path: string): Promise<void> {
  const kind = remoteFileSystems[(await statfs(path)).type >>> 0];
  if (kind === undefined) return;
  const text = `${path} is on ${kind}, which would hang the whole daemon if it hung`;
  throw new HoldfastError('conflict', text, {
    hint: 'Use a local file system. Holdfast replicates between hosts itself.',
  });
}

/** Returns the text of the configuration with one more device, or with another one at this path. Its comments stay, and
 * the result is checked. */
async function withDevice(
  config: HostConfig,
  path: string,
  { class: deviceClass, capacity }: NewDevice,
  id: StoreId | null,
): Promise<string> {
  const document = editableDocument(await readConfigText(config.file));
  const entry = {
    path,
    class: deviceClass,
    ...(capacity === undefined ? {} : { capacity }),
    ...(id === null ? {} : { id }),
  };
  const devices = document.get('devices');
  const index = config.devices.findIndex((one) => one.path === path);
  if (index !== -1) {
    const { path: _, ...keys } = entry;
    document.deleteIn(['devices', index, 'capacity']);
    for (const [key, value] of Object.entries(keys)) document.setIn(['devices', index, key], value);
  } else if (isSeq(devices)) devices.add(document.createNode(entry));
  else if (isMap(document.contents)) document.set('devices', document.createNode([entry]));
  const text = document.toString();
  parseConfig(text, config.file);
  return text;
}
