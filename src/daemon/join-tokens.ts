// The issuer's side of joining: creates tokens and accepts each once. Only a host with the key of the cluster CA can do
// that; the others name a host that has it.
//
// A token is durably marked as used, together with the reply, before the reply is sent. If the reply is lost, the
// joining host may ask again with the same name and key. It gets the same reply, even with another token, because the
// first may have expired. Only the host that was last given the name gets this reply.
//
// The reply includes the CA key while fewer than three hosts have it. The name of a removed host goes to a new
// installation, with the next number, if all members agree (`host/name-reuse.ts`).

import { readFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import type { ClaimName } from '../host/name-claims.ts';
import { HoldfastError } from '../model/errors.ts';
import { isLevel, type Levels } from '../model/feature-level.ts';
import { wantedCaKeyHolders } from '../model/host.ts';
import type { HostId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import { foldName, levelForHostName } from '../model/names.ts';
import { writeFileDurably } from '../platform/disk/durable-file.ts';
import type { JoinHandler, JoinTicket } from '../platform/net/join-channel.ts';
import {
  changed,
  installationOf,
  type Member,
  type Members,
  readMembers,
} from '../platform/net/members.ts';
import {
  type Authority,
  createJoinToken,
  fingerprint,
  signHost,
  tokenValidityMs,
} from '../platform/net/pki.ts';
import { readCaKey } from './ca-key.ts';
import { type HostConfig, statePaths } from './config.ts';
import { advertisedAddress } from './own-entry.ts';

export interface JoinTokens {
  /** Creates a token; `expiresAt` is in milliseconds since 1970. Rejects with `unauthorized` on a host without the
   * authority's key. */
  create(): Promise<{ readonly token: string; readonly expiresAt: number }>;
  /** For the transports' `onJoin`. When it resolves, the new host is among the members. */
  readonly accept: JoinHandler;
}

interface UsedToken {
  /** Name of the host that joined with the token. */
  readonly name: HostId;
  readonly request: string;
  readonly certificate: string;
  /** That of the certificate; absent: 1. */
  readonly installation?: number;
  readonly usedAt: number;
}

/** What an issuer can ask of a running host. */
export interface IssuerHost {
  /** Resolves when all members have agreed that a new installation takes this name of a removed host. */
  agreeOnReuse(name: HostId): Promise<void>;
  /** Resolves when no other issuer can give out this new name for a while. */
  readonly claimName: ClaimName;
  /** How long a host that has just started may take to become reachable. */
  readonly connectWithinMs: number;
}

/** Older releases cannot tell two installations of a name apart, so no host may be rolled back to them afterwards. */
const levelForNameReuse = 2;

/** Used tokens are remembered for longer than any token is valid, even if clocks are set back. */
const rememberMs = 30 * 24 * 3_600_000 + tokenValidityMs;

/** `reached`: the hosts that this one can reach, itself included. `levels`: those in effect on this host. Without
 * `host`, the names of removed hosts are refused. */
export function createJoinTokens(
  config: HostConfig,
  members: Members,
  reached: () => readonly HostId[],
  levels: () => Levels,
  host: IssuerHost | null = null,
): JoinTokens {
  const file = statePaths(config.dataDir).usedTokens;
  let earlier: Promise<unknown> = Promise.resolve();

  async function authority(): Promise<Authority> {
    if (members.get(config.name)?.removed) {
      const text = `${config.name} was removed from the cluster and cannot admit hosts`;
      throw new HoldfastError('unauthorized', text, { todo: '' });
    }
    const key = await readCaKey(config);
    if (key === null) {
      const issuers = members.list().filter(({ name, issuer }) => issuer && name !== config.name);
      const names = issuers.map((member) => member.name).join(' or ');
      const where = names === '' ? 'no known host has it' : `run the command on ${names}`;
      const message = `${config.name} does not have the key of the cluster CA; ${where}`;
      throw new HoldfastError('unauthorized', message, { todo: '' });
    }
    return { certificate: await readFile(config.tls.ca, 'utf8'), key };
  }

  /** Rejects if an issuer in another partition might admit a host of the same name: both hosts would hold the same
   * locks. A majority is enough only once the other issuers know of this one: until then they admit without it. */
  async function assertNoRivalIssuer(patienceMs: number, there = reached()): Promise<void> {
    const known = members.list();
    const silent = known.filter(({ name }) => name !== config.name && !there.includes(name));
    const isConfirmed = members.get(config.name)?.caKeyUnconfirmed !== true;
    if ((isConfirmed && 2 * silent.length < known.length) || !silent.some(({ issuer }) => issuer))
      return;
    if (patienceMs > 0) return pause(100).then(() => assertNoRivalIssuer(patienceMs - 100));
    const names = silent.map(({ name }) => name).join(', ');
    const text = `${config.name} cannot reach ${names}, where a host of the same name could join meanwhile. Join when they are back, or remove those that are permanently lost`;
    throw new HoldfastError('conflict', text);
  }

  /** Returns the levels for a host that joins; throws if its build is locked out. */
  function levelsFor(name: HostId, supportedLevel: number): Levels {
    const { floor, level } = levels();
    if (supportedLevel >= floor) return { floor, level };
    // The first release does not know this error code and shows only the message.
    const text = `The cluster requires feature level ${floor}, and the build on ${name} supports only level ${supportedLevel}. Upgrade Holdfast there and join again`;
    throw new HoldfastError('upgrade-required', text);
  }

  /** Throws if some member may be unable to read this name, or if users could mistake it for that of a member. */
  function assertUsableName(name: HostId): void {
    const { level } = levels();
    const needed = levelForHostName(name);
    if (level < needed) {
      // The advice is part of the message, because a joining host is sent no hints.
      const text = `The host name "${name}" needs feature level ${needed}, and the cluster is at level ${level}. Upgrade all hosts and run \`holdfast cluster upgrade finish\`, or join under a name of lower-case letters, digits and hyphens`;
      throw new HoldfastError('upgrade-required', text);
    }
    if (members.list().some((member) => member.name === name)) return;
    const alike = members.list().find((other) => foldName(other.name) === foldName(name));
    if (alike === undefined) return;
    const text = `The cluster already has a host "${alike.name}", which differs from "${name}" only in case`;
    throw new HoldfastError('name-in-use', text);
  }

  /** Returns the number of the installation that gets the name. Rejects if the name is not free for this request. */
  async function claimName({ name, joinedWith }: Member, version: number): Promise<number> {
    const known = members.get(name);
    if (known === undefined) {
      // The host is not a member as far as is known here, but another issuer may have given its name since.
      await assertNoRivalIssuer(host?.connectWithinMs ?? 0);
      // A host that was just cut off still seems reachable, so only those that answer count in the end.
      await host?.claimName(name, (answered) => assertNoRivalIssuer(0, answered));
    } else if (known.removed === true) {
      if (host === null || version < 2) {
        const text = `The host "${name}" was removed from the cluster, and its name cannot be used again by this release. Upgrade Holdfast on the joining machine, or choose another name`;
        throw new HoldfastError('name-in-use', text);
      }
      if (levels().level < levelForNameReuse) {
        const text = `The host "${name}" was removed from the cluster, and using its name again needs feature level ${levelForNameReuse}. Upgrade all hosts and run \`holdfast cluster upgrade finish\`, or choose another name`;
        throw new HoldfastError('upgrade-required', text);
      }
      await host.agreeOnReuse(name);
    } else if (known.joinedWith !== joinedWith) {
      const text = `The cluster already has a host "${name}". If this machine replaces it, run \`holdfast host remove ${name}\` first`;
      throw new HoldfastError('name-in-use', text);
    } else return installationOf(known);
    const now = members.get(name);
    if (
      now?.removed !== known?.removed ||
      installationOf(now) !== installationOf(known) ||
      (known === undefined && now !== undefined)
    ) {
      throw new HoldfastError('name-in-use', `Another host "${name}" has joined meanwhile`);
    }
    return known === undefined ? 1 : installationOf(known) + 1;
  }

  function needsCaKey(joining: HostId): boolean {
    const holders = members
      .list()
      .filter(({ name, issuer, caKeySent }) => name !== joining && (issuer || caKeySent));
    return holders.length < wantedCaKeyHolders;
  }

  async function accept(request: JsonValue, ticket: JoinTicket): Promise<JsonValue> {
    const ca = await authority();
    if (ticket.issuer !== config.name) {
      throw new HoldfastError('unauthorized', `This token is valid only at ${ticket.issuer}`);
    }
    const { csr, supportedLevel, version, ...described } = readRequest(request);
    levelsFor(described.member.name, supportedLevel);
    assertUsableName(described.member.name);
    const asked = fingerprint(JSON.stringify([described.member.name, csr]));
    const { name } = described.member;
    const used = await loadUsed(file);
    const earlierUse = used[ticket.serial];
    if (earlierUse !== undefined && earlierUse.request !== asked) {
      throw new HoldfastError('unauthorized', 'This token has already been used');
    }
    if (earlierUse !== undefined && wasRemoved(earlierUse, members.get(name))) {
      const text = `The host "${name}" was removed from the cluster after it had used this token. Join with a new token`;
      throw new HoldfastError('name-in-use', text);
    }
    const installation = await claimName({ ...described.member, joinedWith: asked }, version);
    const known = members.get(name);
    const numbered = installation > 1 ? { installation } : {};
    const sendsKey = version >= 2 && needsCaKey(name);
    const member: Member = {
      ...described.member,
      joinedWith: asked,
      ...numbered,
      ...(sendsKey ? { caKeySent: true } : {}),
    };
    let use = lastOf(name, used);
    if (use?.request !== asked || (use.installation ?? 1) !== installation) {
      const certificate = await signHost(ca, csr, name, undefined, installation);
      use = { name, request: asked, certificate, ...numbered, usedAt: 0 };
    }
    used[ticket.serial] = { ...use, usedAt: Date.now() };
    await writeFileDurably(file, `${JSON.stringify(used)}\n`);
    // The host's addresses may have been corrected since its first request.
    await members.merge([known === undefined ? member : changed(known, member)], member.name);
    // The floor may have risen while the member was saved, and this host may have reported it without the new member.
    const joined = levelsFor(member.name, supportedLevel);
    const answer = { certificate: use.certificate, members: [...members.all()], levels: joined };
    return sendsKey ? { ...answer, caKey: ca.key } : answer;
  }

  return {
    async create() {
      const issuer = await authority();
      const expiresAt = Date.now() + tokenValidityMs;
      const { name, cluster, storage, ha } = config;
      const own = members.get(name);
      const addresses = [
        advertisedAddress(storage.address, own?.storageAddress ?? storage.address),
        advertisedAddress(ha.address, own?.haAddress ?? ha.address),
      ];
      return {
        token: await createJoinToken(issuer, { cluster, issuer: name, addresses }),
        expiresAt,
      };
    },
    // One at a time: two hosts must not be given the same name.
    accept(request, ticket) {
      const answer = earlier.then(() => accept(request, ticket));
      earlier = answer.catch(() => {});
      return answer;
    },
  };
}

function readRequest(request: JsonValue) {
  const {
    request: csr,
    supportedLevel,
    joinVersion,
    // The issuer decides these.
    installation: _installation,
    caKeySent: _caKeySent,
    caKeyUnconfirmed: _caKeyUnconfirmed,
    ...described
  } = (request ?? {}) as { [key: string]: JsonValue };
  if (typeof csr !== 'string')
    throw new HoldfastError('bad-request', 'The signing request is missing');
  const [member] = readMembers([{ ...described, issuer: false }]);
  if (member === undefined) throw new HoldfastError('bad-request', 'The host is not described');
  if (member.kind !== 'full' && member.kind !== 'witness') {
    throw new HoldfastError('bad-request', `"${member.kind}" is not a kind of host`);
  }
  const version = typeof joinVersion === 'number' ? joinVersion : 1;
  return { member, csr, version, supportedLevel: isLevel(supportedLevel) ? supportedLevel : 0 };
}

/** Whether the installation that this use admitted has been removed since. Its token must not undo the removal. */
function wasRemoved(use: UsedToken, known: Member | undefined): boolean {
  return known?.removed === true && (use.installation ?? 1) <= installationOf(known);
}

/** Returns the last use of a token for this name. The host of an earlier use may never have received the reply. */
function lastOf(name: HostId, used: Record<string, UsedToken>): UsedToken | null {
  const all = Object.values(used).filter((use) => use.name === name);
  return all.sort((a, b) => b.usedAt - a.usedAt)[0] ?? null;
}

async function loadUsed(file: string): Promise<Record<string, UsedToken>> {
  let text: string;
  try {
    text = await readFile(file, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return {};
    throw error;
  }
  try {
    const entries = Object.entries(JSON.parse(text) as Record<string, UsedToken>);
    return Object.fromEntries(entries.filter(([, use]) => use.usedAt > Date.now() - rememberMs));
  } catch (cause) {
    throw new HoldfastError('bad-request', `${file} cannot be read`, { cause });
  }
}
