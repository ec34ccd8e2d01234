// What an operator does to a host's files while its daemon is stopped.

import { readFile } from 'node:fs/promises';
import { HoldfastError } from '../model/errors.ts';
import { writeFileDurably } from '../platform/disk/durable-file.ts';
import { installationOf } from '../platform/net/members.ts';
import { clusterIdOf, createHostRequest, signHost } from '../platform/net/pki.ts';
import { isSignedBy } from '../platform/net/trust.ts';
import { identityOf } from './ca/host-credentials.ts';
import { readNextCa } from './ca/next-ca.ts';
import { isCaKey, readCaKey } from './ca-key.ts';
import { type HostConfig } from './config.ts';
import {
  candidatesFor,
  checkCredentialFiles,
  keepCertificateCopies,
  refusal,
  resolved,
} from './files/credential-files.ts';
import { whileStopped } from './files/host-files.ts';
import { acceptMemberList, openMemberList, openStateFiles } from './files/state-files.ts';
import { sealOldFiles } from './migrations/seals.ts';

/** Gives an edited member list a new checksum. Resolves with its path. */
export function acceptMembers(configFile: string): Promise<string> {
  return whileStopped(configFile, async (config) => {
    const clusterId = clusterIdOf(await checkCredentialFiles(config, () => {}));
    return acceptMemberList({ ...config, clusterId });
  });
}

/** Replaces the host's key and certificate; it may be interrupted and repeated. The CA key is the host's own, or else
 * the one in `caKeyFile`, which is not kept. Resolves with the host's name. */
export function reissueCertificate(configFile: string, caKeyFile?: string): Promise<string> {
  return whileStopped(configFile, async (config) => {
    const { name, tls, dataDir } = config;
    const ca = await readFile(tls.ca, 'utf8').catch(() => '');
    if (!isSignedBy(ca, ca)) throw refusal(config, 'ca');
    if ((await readNextCa(config))?.phase === 'done') {
      const text = `${name} needs no new certificate: its daemon installs that of the new CA`;
      throw new HoldfastError('conflict', text);
    }
    const caKey = await caKeyFor(config, ca, caKeyFile);
    const { installation, generation } = await versionFor(config, ca);
    const { key, request } = await createHostRequest(name);
    const authority = { certificate: ca, key: caKey };
    const certificate = await signHost(
      authority,
      request,
      name,
      undefined,
      installation,
      generation,
    );
    await writeFileDurably(await resolved(tls.key), key);
    await writeFileDurably(await resolved(tls.certificate), certificate, 0o644);
    await keepCertificateCopies(dataDir, { ca, certificate });
    return name;
  });
}

async function caKeyFor(config: HostConfig, ca: string, file?: string): Promise<string> {
  const key = file === undefined ? await readCaKey(config) : await readFile(file, 'utf8');
  if (key !== null && (await isCaKey(ca, key))) return key;
  const text =
    file === undefined
      ? `${config.name} does not have the CA key`
      : `${file} is not the key of ${config.tls.ca}`;
  throw new HoldfastError('unauthorized', text, {
    hint: 'Copy ca.key or data/ca.key from a host that has it, name the copy with --ca-key, and delete it afterwards.',
  });
}

/** That of the member list. A removed host must not get the certificate of the machine that has its name now. */
async function versionFor(config: HostConfig, ca: string) {
  const owner = { ...config, clusterId: clusterIdOf(ca) };
  // `host upgrade-data` needs the certificate, so the data may still be old.
  await sealOldFiles(owner);
  const members = await openMemberList(owner, (await openStateFiles(owner)).members);
  const member = members.get(config.name);
  const installation = installationOf(member);
  const left = (await candidatesFor(config, 'certificate'))
    .filter((certificate) => isSignedBy(ca, certificate))
    .map(identityOf)
    .flatMap((one) => (one?.role === 'host' && one.name === config.name ? one : []));
  if (
    member === undefined ||
    member.removed ||
    left.some((one) => one.installation < installation)
  ) {
    const text = `This installation of ${config.name} is not a member of the cluster`;
    throw new HoldfastError('conflict', text, {
      hint: 'Move this directory aside, because it may have replicas, and join again.',
    });
  }
  const generation = Math.max(member.generation ?? 1, ...left.map((one) => one.generation));
  return { installation, generation };
}
