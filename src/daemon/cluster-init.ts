// Creates a host: the first of a new cluster, or one that joins with a token.
//
// The directory holds config.yaml, ca.crt, host.crt, host.key, ca.key on the first host, data/ with the member list, the
// feature level and perhaps a copy of the CA key, and context.yaml for the CLI. Paths in the configuration are relative
// to it.

import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { mkdir, rm } from 'node:fs/promises';
import { createServer, isIP } from 'node:net';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { stringify } from 'yaml';
import { type Entry, formatSettingsFile, idOf } from '../host/settings/entries.ts';
import { hasTwoNetworks, type NetworkName, parseAddress, readAddress } from '../model/address.ts';
import { asHoldfastError, HoldfastError, isError } from '../model/errors.ts';
import {
  formatLevelFile,
  type Levels,
  newClusterLevels,
  noLevels,
  oldestLevel,
  readLevels,
  supportedLevel,
} from '../model/feature-level.ts';
import type { HostKind } from '../model/host.ts';
import { hostId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import { smallFile, writeFileDurably } from '../platform/disk/durable-file.ts';
import { joinVersion, requestJoin } from '../platform/net/join-channel.ts';
import { type Member, openMembers, readMembers } from '../platform/net/members.ts';
import {
  clusterIdOf,
  createAuthority,
  createHostRequest,
  type HostRequest,
  isIssuedFor,
  type JoinToken,
  readJoinToken,
  signHost,
} from '../platform/net/pki.ts';
import type { SmallFile } from '../ports/small-file.ts';
import { isCaKey, sharedCaKeyPath } from './ca-key.ts';
import { type ConfigSettings, formatConfig, parseConfig, statePaths } from './config.ts';
import { keepCertificateCopies } from './files/credential-files.ts';
import { openStateFiles, type StateFiles } from './files/state-files.ts';
import { isWildcard } from './own-entry.ts';
import { makeFolder } from './setup/host-folder.ts';

/** What a new cluster and a join both need to know of the new host. */
export interface NewHost {
  /** The host's folder; absent or empty. */
  readonly dir: string;
  readonly name: string;
  readonly kind?: HostKind;
  readonly site?: string;
  readonly storageAddress: string;
  readonly haAddress: string;
  /** Additional keys of the configuration, as they are to be written in the file. */
  readonly settings?: OptionalSettings;
}

export type OptionalSettings = Partial<
  Pick<ConfigSettings, 'runDir' | 'api' | 'capacity' | 'hypervisor' | 'timings' | 'log'>
>;

export interface CreatedHost {
  /** For `holdfast host run --config`. Absolute, as all paths here. */
  readonly configFile: string;
  /** For `--context` and `HOLDFAST_CONTEXT`. */
  readonly contextFile: string;
  readonly cluster: string;
  readonly members: readonly Member[];
  readonly hasCaKey: boolean;
}

/** Creates a cluster of one host. Rejects with `conflict` if the folder has content, and with
 * `bad-request` for an impossible name, address or setting. */
export async function initCluster(
  given: NewHost & { readonly cluster: string },
): Promise<CreatedHost> {
  const host = withPorts(given);
  const config = configOf(host, host.cluster, true);
  await assertOthersFindNames(host);
  return makeFolder(host.dir, async (draft) => {
    const authority = await createAuthority(host.cluster);
    const { key, request } = await createHostRequest(host.name);
    const certificate = await signHost(authority, request, host.name);
    const members = [describe(host, true)];
    const state = await writeHost(draft, host, {
      config,
      ca: authority.certificate,
      certificate,
      key,
      members,
      levels: newClusterLevels,
    });
    await writeFileDurably(join(draft, 'ca.key'), authority.key);
    if (hasTwoNetworks(host)) await turnSecondPathOn(state.settings, host.name);
    return { ...filesIn(host.dir), cluster: host.cluster, members, hasCaKey: true };
  });
}

async function turnSecondPathOn(file: SmallFile, writer: string): Promise<void> {
  const entry: Entry = { kind: 'secondPath', key: '', version: [1, writer], value: { isOn: true } };
  const text = formatSettingsFile({ entries: new Map([[idOf(entry), entry]]), incomplete: false });
  await file.write(text);
}

/** Joins the cluster that issued the token. Also rejects with `unauthorized` if the token
 * has expired or was used, `name-in-use`, and `unreachable` if its issuer cannot be reached. */
export async function joinCluster(
  given: NewHost & { readonly token: string },
): Promise<CreatedHost> {
  const host = withPorts(given);
  const token = readJoinToken(host.token);
  // Report all local errors before the cluster admits the host.
  const config = configOf(host, token.cluster, false);
  await assertOthersFindNames(host);
  // With a wrong address the others would reach nothing, or another host, and the two addresses cannot be changed
  // together later.
  for (const address of [host.storageAddress, host.haAddress]) await assertOwn(address);
  const place = resolve(host.dir);
  const requestFile = join(dirname(place), `.${basename(place)}.join`);
  const made = await makeFolder(host.dir, async (draft) => {
    const answer = await askWithOwnKey(requestFile, token, describe(host, false));
    const { key, certificate, members, levels, caKey } = answer;
    if (levels.floor < oldestLevel) throw clusterTooOld(token, host.name, levels);
    const { ca } = token.credentials;
    if (!(await isIssuedFor(ca, certificate, key))) {
      throw new HoldfastError('unauthorized', `${token.issuer} answered with a wrong certificate`);
    }
    await writeHost(draft, host, { config, ca, certificate, key, members, levels });
    const hasCaKey = caKey !== null && (await isCaKey(ca, caKey));
    if (hasCaKey) await writeFileDurably(sharedCaKeyPath(join(draft, 'data')), caKey);
    return { ...filesIn(host.dir), cluster: token.cluster, members, hasCaKey };
  });
  await rm(requestFile, { force: true });
  return made;
}

/** An issuer tells its level only when it has admitted the host. */
function clusterTooOld({ issuer }: JoinToken, name: string, { floor }: Levels): HoldfastError {
  const text = `The cluster of ${issuer} is at feature level ${floor}, and this release needs level ${oldestLevel}`;
  return new HoldfastError('upgrade-required', text, {
    hint: `The cluster already lists ${name}, so run \`holdfast host remove ${name}\` there. Then upgrade the cluster, and join again.`,
  });
}

/** Asks to join with a key of the host's own. Once the cluster has admitted a host, the host's name belongs to this
 * key, so the key is durable before the cluster is asked. A user who was interrupted runs the command again, and the
 * machine becomes that host. */
async function askWithOwnKey(
  path: string,
  token: JoinToken,
  member: Member,
): Promise<HostRequest & JoinAnswer> {
  const file = smallFile(path);
  const { name } = member;
  const text = await file.read();
  const earlier = text === null ? null : (JSON.parse(text) as KeptRequest);
  const isKnown = earlier?.name === name && earlier.cluster === token.cluster;
  const own = isKnown
    ? earlier
    : { name, cluster: token.cluster, ...(await createHostRequest(name)) };
  if (!isKnown) await file.write(JSON.stringify(own));
  try {
    const request = { ...member, request: own.request, supportedLevel, joinVersion };
    return { ...own, ...(await askIssuer(token, request)) };
  } catch (error) {
    if (!isKnown && !isError(error, 'outcome-unknown')) await rm(path, { force: true });
    throw error;
  }
}

interface KeptRequest extends HostRequest {
  readonly name: string;
  readonly cluster: string;
}

interface JoinAnswer {
  readonly certificate: string;
  readonly members: Member[];
  readonly levels: Levels;
  /** Null: enough other hosts have it. */
  readonly caKey: string | null;
}

/** Sends the request to the token's issuer. The same request may be sent again: the issuer knows it by its key and
 * gives the same answer. */
async function askIssuer(token: JoinToken, request: JsonValue): Promise<JoinAnswer> {
  let failure: HoldfastError | null = null;
  for (const address of [...token.addresses, ...token.addresses]) {
    try {
      const answer = await requestJoin(address, token, request);
      const { certificate, members, levels, caKey } = answer as {
        certificate: string;
        members: JsonValue;
        levels?: JsonValue;
        caKey?: JsonValue;
      };
      return {
        certificate: String(certificate),
        members: readMembers(members),
        levels: readLevels(levels) ?? noLevels,
        caKey: typeof caKey === 'string' ? caKey : null,
      };
    } catch (error) {
      const mayBeTaken = failure?.code === 'outcome-unknown';
      if (!isError(error, 'unreachable') && !isError(error, 'outcome-unknown')) {
        if (!mayBeTaken) throw error;
        const text = `${failure?.message}. A retry failed with: ${asHoldfastError(error).message}`;
        throw new HoldfastError('outcome-unknown', text, { cause: error });
      }
      if (!mayBeTaken) failure = error;
    }
  }
  throw failure ?? new HoldfastError('bad-request', 'The token names no address');
}

/** Rejects with `bad-request` for a name that means this machine only on the machine itself (a loopback address): the
 * host would listen where no other host can reach it. Debian writes such a line into /etc/hosts for each machine's own
 * name. */
async function assertOthersFindNames({ storageAddress, haAddress }: NewHost): Promise<void> {
  for (const address of [storageAddress, haAddress]) {
    const name = parseAddress(address)?.host ?? '';
    if (isIP(name) !== 0 || name === 'localhost') continue;
    const found = await lookup(name).catch(() => null); // an unknown name is reported when the host listens
    if (found === null || !/^(127\.|::1$)/.test(found.address)) continue;
    const text = `Other hosts cannot reach this one at ${address}: here ${name} resolves to ${found.address}`;
    throw new HoldfastError('bad-request', text, {
      hint: 'Correct /etc/hosts, or give an IP address.',
    });
  }
}

/** Rejects with `bad-request` for an address that this machine cannot listen at. */
export async function assertOwn(address: string): Promise<void> {
  const server = createServer();
  try {
    const { host, port } = parseAddress(address) ?? {};
    await once(server.listen({ host, port }), 'listening');
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== 'EADDRNOTAVAIL' && code !== 'EADDRINUSE') return; // such as a port for root only: its daemon can
    const why =
      code === 'EADDRINUSE' ? 'it is already in use' : 'it is not an address of this machine';
    throw new HoldfastError('bad-request', `The address ${address} cannot be used: ${why}`, {
      cause: message,
    });
  } finally {
    server.close();
  }
}

/** The member list needs the ports. */
function withPorts<Host extends NewHost>(host: Host): Host {
  const read = (text: string, network: NetworkName): string => {
    const reading = readAddress(text, network);
    if ('address' in reading) return reading.address;
    throw new HoldfastError('bad-request', `The address ${text} is invalid: ${reading.problem}`);
  };
  const storageAddress = read(host.storageAddress, 'storage');
  return { ...host, storageAddress, haAddress: read(host.haAddress, 'ha') };
}

function describe(host: NewHost, issuer: boolean): Member {
  const { storageAddress, haAddress, kind = 'full', site } = host;
  const member = { name: hostId(host.name), kind, storageAddress, haAddress, issuer };
  return site === undefined ? member : { ...member, site };
}

/** Returns the text of the host's configuration, checked for its final place. */
function configOf(host: NewHost, cluster: string, issuer: boolean): string {
  const wildcard = [host.storageAddress, host.haAddress].find(isWildcard);
  if (wildcard !== undefined) {
    const text = `Other hosts cannot reach this one at ${wildcard}`;
    throw new HoldfastError('bad-request', text, {
      hint: `Give an address of this machine. You can set ${wildcard} in its configuration afterwards.`,
    });
  }
  const runDir = defaultRunDir(host.dir);
  const settings: ConfigSettings = {
    cluster,
    name: host.name,
    kind: host.kind ?? 'full',
    ...(host.site === undefined ? {} : { site: host.site }),
    dataDir: 'data',
    ...(runDir === null ? {} : { runDir }),
    storage: { address: host.storageAddress },
    ha: { address: host.haAddress },
    tls: {
      ca: 'ca.crt',
      certificate: 'host.crt',
      key: 'host.key',
      ...(issuer ? { caKey: 'ca.key' } : {}),
    },
    ...host.settings,
  };
  return formatConfig(settings, filesIn(host.dir).configFile);
}

/** Returns the usual run directory for a host's folder. Files that QEMU and the daemon write while guests run must not
 * be on a disk: a hung disk would stall the guests, although their own disks have replicas elsewhere.
 * `/run` is
 * memory, and is to the sockets of a service what `/var/lib` is to its state (Filesystem Hierarchy Standard 3.0, 3.15).
 * Null for hosts in other folders, as in trials: they have everything in one place. */
export function defaultRunDir(dir: string): string | null {
  const name = relative('/var/lib', resolve(dir));
  return name === '' || name.startsWith('..') ? null : join('/run', name);
}

function filesIn(dir: string): Pick<CreatedHost, 'configFile' | 'contextFile'> {
  return { configFile: resolve(dir, 'config.yaml'), contextFile: resolve(dir, 'context.yaml') };
}

interface HostFiles {
  readonly config: string;
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
  readonly members: readonly Member[];
  readonly levels: Levels;
}

async function writeHost(
  draft: string,
  { dir, name }: NewHost,
  files: HostFiles,
): Promise<StateFiles> {
  const { api } = parseConfig(files.config, filesIn(dir).configFile);
  await writeFileDurably(join(draft, 'config.yaml'), files.config);
  await writeFileDurably(join(draft, 'context.yaml'), stringify({ sockets: [api.socket] }));
  await writeFileDurably(join(draft, 'ca.crt'), files.ca, 0o644);
  await writeFileDurably(join(draft, 'host.crt'), files.certificate, 0o644);
  await writeFileDurably(join(draft, 'host.key'), files.key);
  const data = join(draft, 'data');
  await mkdir(data, { mode: 0o700 });
  await keepCertificateCopies(data, files);
  const state = await openStateFiles({ dataDir: data, name, clusterId: clusterIdOf(files.ca) });
  await (await openMembers(statePaths(data).members, state.members)).merge(files.members);
  await state.level.write(formatLevelFile(files.levels));
  return state;
}
