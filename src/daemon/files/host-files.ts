// Opens the small files of a host when its daemon starts, and reports each damaged one in the log and as an event.

import { existsSync, statSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import type { Host } from '../../host/create-host.ts';
import { HoldfastError } from '../../model/errors.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { copyOf, type FileDamage } from '../../model/primitives/seal.ts';
import { openLocalDisk } from '../../platform/disk/disk.ts';
import type { Members } from '../../platform/net/members.ts';
import { clusterIdOf } from '../../platform/net/pki.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import type { Log } from '../../ports/log.ts';
import { HostCredentials } from '../ca/host-credentials.ts';
import { readCaKey, sharedCaKeyPath } from '../ca-key.ts';
import { type HostConfig, readConfig, statePaths } from '../config.ts';
import { checkCredentialFiles, keepCertificateCopies } from './credential-files.ts';
import { openMemberList, openStateFiles, type StateFiles } from './state-files.ts';

const fetchAgainMs = 3000;

export interface HostFiles extends Omit<StateFiles, 'members'> {
  readonly members: Members;
  readonly certificates: HostCredentials;
  readonly onDamage: (damage: FileDamage) => void;
  /** Emits the events so far, and begins the repairs that need other hosts. */
  attach(host: Host): void;
  stop(): void;
}

/** Rejects with `conflict` if the data folder has no member list: the host's disk is not mounted or is a new one, or the
 * configuration names another folder. The host would then find neither the others nor the guests that run. */
export function assertHasData({ dataDir, name }: HostConfig): void {
  const { members } = statePaths(dataDir);
  if ([members, copyOf(members)].some(existsSync)) return;
  const why = `there is no ${members}. Is its disk mounted? If the disk is lost, start with an empty directory and a copy of that file from another host`;
  throw new HoldfastError('conflict', `${dataDir} is not the data directory of ${name}: ${why}`);
}

/** The daemon could not read what another user writes. */
function assertOwnsData({ dataDir }: HostConfig): void {
  const uid = statSync(statePaths(dataDir).members, { throwIfNoEntry: false })?.uid;
  if (uid === undefined || uid === process.getuid?.()) return;
  throw new HoldfastError(
    'conflict',
    `The files in ${dataDir} belong to the user with uid ${uid}`,
    {
      hint: 'Run the command as the user that runs the daemon.',
    },
  );
}

/** The lock of the store keeps a daemon out. */
export async function whileStopped<T>(
  file: string,
  work: (config: HostConfig, store: LocalDisk) => Promise<T>,
): Promise<T> {
  const config = await readConfig(file);
  assertHasData(config);
  assertOwnsData(config);
  const store = await openLocalDisk(statePaths(config.dataDir).store);
  try {
    return await work(config, store);
  } finally {
    store.close();
  }
}

/** The store must be locked, because repairs write. */
export async function openHostFiles(config: HostConfig, log: Log): Promise<HostFiles> {
  const { name, dataDir } = config;
  const started = Promise.withResolvers<Host>();
  const stopped = new AbortController();
  function onDamage({ path, how, goodPath }: FileDamage): void {
    const outcome = goodPath === null ? 'has no good copy there' : `${goodPath} replaces it`;
    const text = `${path} of ${name} is ${how}, and ${outcome}`;
    log.error(text);
    const details = { path, how, isRestored: goodPath !== null };
    void started.promise.then((host) => {
      const at = host.clock.wallTime();
      host.addEvent({ at, host: name, type: 'host.fileDamaged', text, details });
    });
  }
  const clusterId = clusterIdOf(await checkCredentialFiles(config, onDamage));
  const owner = { dataDir, name, clusterId };
  const files = await openStateFiles(owner, onDamage);
  const members = await openMemberList(owner, files.members);
  assertIsMember(config, members);
  const certificates = await HostCredentials.open(config, members);
  const copies = new Mutex();
  certificates.onChange(() => {
    void copies.run(() => keepCertificateCopies(dataDir, certificates.inForce));
  });
  const lostKey = await lostCaKey(config, members);
  if (lostKey !== null) onDamage(lostKey);
  return {
    ...files,
    members,
    certificates,
    onDamage,
    attach(host) {
      started.resolve(host);
      // A key that is missing may have been taken from this host on purpose.
      if (lostKey?.how === 'damaged') fetchCaKey(host, name, stopped.signal).catch(() => {});
    },
    stop: () => stopped.abort(),
  };
}

function assertIsMember({ dataDir, name }: HostConfig, members: Members): void {
  if (members.get(name) !== undefined) return;
  const names = members.list().map((member) => member.name);
  const why = `${statePaths(dataDir).members} names ${names.join(', ')}`;
  throw new HoldfastError('conflict', `${dataDir} is not the data directory of ${name}: ${why}`);
}

/** Null unless the host has announced that it has the CA key, and has it no more. */
async function lostCaKey(config: HostConfig, members: Members): Promise<FileDamage | null> {
  const own = members.get(config.name);
  // A rotation of the CA deletes the old key.
  if (own?.issuer !== true || own.caPhase !== undefined) return null;
  if ((await readCaKey(config).catch(() => null)) !== null) return null;
  const shared = sharedCaKeyPath(config.dataDir);
  const configured = config.tls.caKey ?? shared;
  const found = [shared, configured].find(existsSync);
  return { path: found ?? configured, how: found ? 'damaged' : 'missing', goodPath: null };
}

/** Asks the other holders until one answers; rejects when the daemon stops. */
async function fetchCaKey(host: Host, self: string, signal: AbortSignal): Promise<void> {
  do await pause(fetchAgainMs, null, { signal, ref: false });
  while ((await host.shareCaKey([self]).catch(() => null)) === null);
}
