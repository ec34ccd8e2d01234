// Has QEMU encrypt a migration itself, with a one-time pre-shared key (TLS-PSK) and on several channels (multifd). The
// source offers that with its machine, and the target accepts with its endpoint.

import { getDiffieHellman, randomBytes } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { basename, join } from 'node:path';
import { aboutVm } from '../../model/errors.ts';
import type { MigrationLimits } from '../../model/ha/migration.ts';
import { pause } from '../../ports/clock.ts';
import type { GuestAccess } from '../guest-access.ts';
import { importSocket } from '../jail/sockets.ts';
import { ifRefused, type QmpClient, type QmpObject } from '../qmp/qmp.ts';
import { guestFailed } from '../run-files.ts';
import { setCapabilities } from './status.ts';

export type EncryptionOffer = { readonly qemuRelease: string; readonly multifdChannels: number };

/** `multifdChannels` come on top of the main channel; 0 turns multifd off. */
export type Encryption = { readonly key: string; readonly multifdChannels: number };

const credentialsId = 'migration-key';
/** With a pre-shared key GnuTLS would choose ChaCha20, which is slower. With AES, TLS 1.3 changes its key during a long
 * migration, and QEMU then crashes if a second thread reads the channel (https://gitlab.com/qemu-project/qemu/-/issues/1937).
 * So the capabilities `return-path` and `postcopy-ram`, which start such a thread, must stay off. */
export const tlsPriority = 'NORMAL:-VERS-ALL:+VERS-TLS1.3:-CIPHER-ALL:+AES-128-GCM';
/** One channel manages this rate, and multifd's large packets would overshoot a low limit. */
const minMultifdBytesPerSecond = 128 * 2 ** 20;
const cleanUpTimeoutMs = 5000;
const cleanUpPollMs = 20;

/** Each keeps a core busy. */
export function multifdChannelCount(): number {
  return Math.max(2, Math.min(8, Math.floor(availableParallelism() / 4)));
}

async function qemuRelease(qmp: QmpClient): Promise<string> {
  const { qemu } = (await qmp.execute('query-version')) as { qemu: Record<string, number> };
  return `${qemu['major']}.${qemu['minor']}`;
}

/** Only this type needs GnuTLS to exist. It is no device, so QEMU refuses the question, but says if it lacks the type.
 * Credentials made as a probe would crash a QEMU with the defect `tls-probe`, and its list of types one that was updated. */
async function hasTls(qmp: QmpClient): Promise<boolean> {
  try {
    await qmp.execute('device-list-properties', { typename: 'tls-cipher-suites' });
    return true;
  } catch (error) {
    ifRefused(error);
    // oxlint-disable-next-line holdfast/no-message-matching -- QEMU's message
    return !String(error).includes("Device 'tls-cipher-suites' not found");
  }
}

/** Undefined if this QEMU was built without TLS. */
export async function offerEncryption(
  qmp: QmpClient,
  { bandwidthBytesPerSecond = Number.POSITIVE_INFINITY }: MigrationLimits,
): Promise<EncryptionOffer | undefined> {
  if (!(await hasTls(qmp))) return undefined;
  const isFast = bandwidthBytesPerSecond >= minMultifdBytesPerSecond;
  return {
    qemuRelease: await qemuRelease(qmp),
    multifdChannels: isFast ? multifdChannelCount() : 0,
  };
}

/** Undefined if this QEMU cannot. Multifd's synchronisation differs between releases, so it needs the same on both
 * hosts. */
export async function acceptEncryption(
  qmp: QmpClient,
  offer: EncryptionOffer | undefined,
): Promise<Encryption | undefined> {
  const own = offer && (await offerEncryption(qmp, {}));
  if (offer === undefined || own === undefined) return undefined;
  const common = Math.min(offer.multifdChannels, own.multifdChannels);
  return {
    key: randomBytes(32).toString('hex'),
    multifdChannels: offer.qemuRelease === own.qemuRelease ? common : 0,
  };
}

/** Group 14 of RFC 3526, in PKCS #3. TLS 1.3 does not use it, but QEMU would take seconds to generate its own. */
export function dhParameters(): string {
  const prime = getDiffieHellman('modp14').getPrime('hex');
  const der = Buffer.from(`308201080282010100${prime}020102`, 'hex');
  return `-----BEGIN DH PARAMETERS-----\n${der.toString('base64')}\n-----END DH PARAMETERS-----\n`;
}

async function giveFile({ record }: GuestAccess, path: string, text: string): Promise<void> {
  const jail = record()?.jail;
  await rm(path, { force: true });
  await writeFile(path, text, { mode: 0o600, flag: 'wx' });
  if (jail !== undefined) await importSocket(jail, path);
}

export async function enableEncryption(
  guest: GuestAccess,
  endpoint: 'client' | 'server',
  { key, multifdChannels }: Encryption,
): Promise<void> {
  const { files, qmp } = guest;
  await giveFile(guest, files.migrationKey, `qemu:${key}\n`);
  if (endpoint === 'server') await giveFile(guest, files.dhParameters, dhParameters());
  await qmp().execute('object-add', {
    'qom-type': 'tls-creds-psk',
    id: credentialsId,
    endpoint,
    dir: files.dir,
    priority: tlsPriority,
  });
  await qmp().execute('migrate-set-parameters', {
    'tls-creds': credentialsId,
    'multifd-channels': Math.max(1, multifdChannels),
  });
  await setCapabilities(qmp(), { multifd: multifdChannels > 0 });
}

/** Returns QEMU to one plain channel, which saved memory expects. */
export async function disableEncryption(guest: GuestAccess): Promise<void> {
  const { files, qmp } = guest;
  await untilCleanedUp(guest);
  await setCapabilities(qmp(), { multifd: false });
  await qmp().execute('migrate-set-parameters', { 'tls-creds': '' });
  await qmp().execute('object-del', { id: credentialsId }).catch(ifRefused);
  for (const folder of [files.dir, files.jail]) {
    await rm(join(folder, basename(files.migrationKey)), { force: true });
  }
}

/** QEMU reports the end of a migration before it has freed the channels, and aborts if multifd is switched in between.
 * The yank instance is the last thing that it frees. */
async function untilCleanedUp({ vm, clock, qmp }: GuestAccess): Promise<void> {
  const giveUpAtMs = clock.now() + cleanUpTimeoutMs;
  for (; clock.now() < giveUpAtMs; await pause(clock, cleanUpPollMs)) {
    const instances = (await qmp().execute('query-yank')) as QmpObject[];
    if (instances.every(({ type }) => type !== 'migration')) return;
  }
  throw guestFailed(aboutVm(vm, 'QEMU has not ended its previous migration'));
}
