// Initialises a mounted file system as a data device of this host. Only an operator does this. The daemon never
// initialises a device, because an empty directory may be the mount point of a device that is not mounted.

import { readFile, realpath, stat, statfs } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { isMap, isSeq } from 'yaml';
import type { DeviceClass } from '../model/device.ts';
import { asHoldfastError, HoldfastError, isError } from '../model/errors.ts';
import type { StoreId } from '../model/ids.ts';
import { openExistingFolder } from '../platform/disk/disk.ts';
import { createRandom } from '../platform/random.ts';
import { identityFile } from '../ports/device.ts';
import { DiskError } from '../ports/disk.ts';
import {
  type DeviceIdentity,
  initialiseDevice,
  readIdentity,
} from '../storage/devices/identity.ts';
import { editableDocument } from '../yaml/documents.ts';
import { readYamlText } from '../yaml/text-file.ts';
import { configFileKind, type HostConfig, parseConfig, readConfig } from './config.ts';
import { whileConfigLocked, writeConfig } from './config-change.ts';

export interface NewDevice {
  readonly configFile: string;
  readonly path: string;
  readonly class: DeviceClass;
  /** The capacity as it is to be written in the configuration: `400GiB`. */
  readonly capacity?: string;
  /** Whether the device may be on the same file system as the folder that it is in. */
  readonly sharesFileSystem?: boolean;
}

export interface AddedDevice {
  readonly device: string;
  readonly path: string;
  /** The configuration already had this path with the same class and capacity: a running daemon picks the device up by
   * itself. */
  readonly wasConfigured: boolean;
}

/** Makes a folder a device and writes it into the configuration. Rejects with `conflict` if the folder is in use, not
 * empty, or not a file system of its own. */
export function addDevice(wanted: NewDevice): Promise<AddedDevice> {
  return whileConfigLocked(wanted.configFile, () => addLocked(wanted));
}

async function addLocked(wanted: NewDevice): Promise<AddedDevice> {
  const config = await readConfig(wanted.configFile);
  if (config.kind === 'witness') {
    throw new HoldfastError('bad-request', `${config.name} is a witness, which holds no data`);
  }
  const path = resolve(wanted.path);
  const known = config.devices.find((one) => one.path === path);
  // Check that the device can be written into the configuration before anything is created.
  await withDevice(config, path, wanted, null);
  await assertOwnFileSystem(path, wanted.sharesFileSystem === true);
  await assertLocal(path);
  const { device } = await initialise(config, path);
  await assertOnlyHere(config, path, device);
  const text = await withDevice(config, path, wanted, device);
  const now = parseConfig(text, config.file).devices.find((one) => one.path === path);
  const isAsBefore = known?.class === now?.class && known?.capacityBytes === now?.capacityBytes;
  if (!isAsBefore || known?.id !== device) await writeConfig(config.file, text);
  return { device, path, wasConfigured: isAsBefore };
}

async function initialise(config: HostConfig, path: string): Promise<DeviceIdentity> {
  const disk = await openExistingFolder(path).catch((error: unknown) => {
    throw isError(error, 'conflict')
      ? new HoldfastError('conflict', `${path} is in use by a running daemon`, { cause: error })
      : asHoldfastError(error);
  });
  try {
    // A command that was interrupted before it had written the configuration is run once more, and finds its own
    // device.
    const found = await readIdentity(disk).catch((error: unknown) => {
      if (error instanceof DiskError && error.kind === 'missing') return null;
      throw error;
    });
    const { cluster, name: host } = config;
    if (found?.cluster === cluster && found.host === host) return found;
    return await initialiseDevice(disk, { cluster, host, id: createRandom().id() });
  } catch (error) {
    const { message } = error as Error;
    throw new HoldfastError('conflict', `Cannot initialise ${path} as a device: ${message}`, {
      cause: error,
    });
  } finally {
    disk.close();
  }
}

/** Rejects with `conflict` if another configured path has the same device, or a copy of it. A copy might be opened
 * first, and what was written since would count as old. */
async function assertOnlyHere(config: HostConfig, path: string, device: StoreId): Promise<void> {
  for (const other of config.devices) {
    if (other.path === path) continue;
    const identity = await readFile(join(other.path, identityFile), 'utf8').catch(() => '');
    if (!identity.includes(device)) continue;
    const text = `${path} has the same device as ${other.path}, or a copy of it`;
    throw new HoldfastError('conflict', text, {
      hint: 'Empty the copy, or unmount one of the two.',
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
  const document = editableDocument(await readYamlText(config.file, configFileKind));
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
