// The label of a data device: a small file in its root that names cluster, host and device id. It is written when an
// operator adds the device, and never by a daemon that finds an empty folder. An empty folder means that the device is
// not mounted: what was written there would be hidden, and missed, as soon as the device is mounted.

import { HoldfastError } from '../../model/errors.ts';
import { type HostId, type StoreId, storeId } from '../../model/ids.ts';
import { crc32 } from '../../model/primitives/crc32.ts';
import { withFile } from '../../model/primitives/with-file.ts';
import { identityFile } from '../../ports/device.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import { readFrom, syncFile, writeTo } from '../../ports/disk-calls.ts';

export interface DeviceIdentity {
  readonly format: 1;
  readonly cluster: string;
  readonly host: HostId;
  /** The id by which components name the device as their store. */
  readonly device: StoreId;
  /** How often the device failed and came back while the machine ran. Each time, unsynced writes may be lost. */
  readonly losses: number;
}

const draftFile = `${identityFile}.new`;
/** The size of each of two slots. They are written in turn, so that one of them is whole after any crash, and in place,
 * which takes no space. */
const slotBytes = 4096;

/** Rejects with `store-damaged`, and with the device's own errors. */
export async function readIdentity(disk: LocalDisk, name = identityFile): Promise<DeviceIdentity> {
  const bytes = new Uint8Array(2 * slotBytes);
  await withFile(disk.open(name, { create: false }), (file) => readFrom(file, 0, bytes));
  const [newest] = [bytes.subarray(0, slotBytes), bytes.subarray(slotBytes)]
    .flatMap((slot) => decode(slot) ?? [])
    .sort((a, b) => b.losses - a.losses);
  if (newest === undefined) throw damaged('is corrupt');
  if (newest.format !== 1) throw damaged(`has the unsupported format ${String(newest.format)}`);
  return newest;
}

/** Counts one more loss; durable when it resolves. */
export async function countLoss(disk: LocalDisk, known: DeviceIdentity): Promise<DeviceIdentity> {
  const identity = { ...known, losses: known.losses + 1 };
  await withFile(disk.open(identityFile, { create: false }), async (file) => {
    await writeTo(file, (identity.losses % 2) * slotBytes, encode(identity));
    await syncFile(file);
  });
  return identity;
}

/**
 * Makes an empty device one of this host's. Rejects with `conflict` if there is something on it already: the identity
 * of a host's device, or other files.
 */
export async function initialiseDevice(
  disk: LocalDisk,
  owner: { readonly cluster: string; readonly host: HostId; readonly id: string },
): Promise<DeviceIdentity> {
  const names = await disk.list('');
  if (names.includes(identityFile)) {
    const { cluster, host, device } = await readIdentity(disk);
    throw new HoldfastError(
      'conflict',
      `it is already device ${device} of host ${host} in cluster ${cluster}`,
    );
  }
  const [first] = names.filter((name) => name !== draftFile);
  if (first !== undefined)
    throw new HoldfastError('conflict', `it is not empty: it contains ${first}`);
  const { cluster, host, id } = owner;
  const identity = { format: 1, cluster, host, device: storeId(id), losses: 0 } as const;
  await writeIdentity(disk, identity);
  return identity;
}

/** Atomic, and durable when it resolves. */
export async function writeIdentity(
  disk: LocalDisk,
  identity: DeviceIdentity,
  name = identityFile,
): Promise<void> {
  await withFile(disk.open(draftFile, { create: true }), async (file) => {
    await writeTo(file, 0, identityContent(identity));
    await syncFile(file);
  });
  await disk.rename(draftFile, name);
}

function damaged(how: string): HoldfastError {
  return new HoldfastError('store-damaged', `its file ${identityFile} ${how}`);
}

/** The content of the whole file when it is new. */
export function identityContent(identity: DeviceIdentity): Uint8Array {
  const bytes = new Uint8Array(2 * slotBytes);
  for (const at of [0, slotBytes]) bytes.set(encode(identity), at);
  return bytes;
}

/** One line of JSON, for people, and one line with its checksum. */
function encode(identity: DeviceIdentity): Uint8Array {
  const text = JSON.stringify(identity);
  const bytes = new TextEncoder().encode(`${text}\n${checksum(text)}\n`);
  if (bytes.length > slotBytes) throw new Error('the identity of a device does not fit its slot');
  const slot = new Uint8Array(slotBytes).fill(0x20);
  slot.set(bytes);
  slot[slotBytes - 1] = 0x0a;
  return slot;
}

function decode(slot: Uint8Array): DeviceIdentity | null {
  const [text = '', sum] = new TextDecoder().decode(slot).split('\n');
  return checksum(text) === sum ? (JSON.parse(text) as DeviceIdentity) : null;
}

const checksum = (text: string): string => crc32(new TextEncoder().encode(text)).toString(16);
