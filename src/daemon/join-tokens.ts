// The issuer's side of joining: creates tokens and accepts each once. Only a host with the key of the cluster CA can do
// that; the others name a host that has it.
//
// A token is durably marked as used, together with the reply, before the reply is sent. If the reply is lost, the
// joining host may ask again with the same name and key. It gets the same reply, even with another token, because the
// first may have expired. Only the host that was last given the name gets this reply.

import { readFile } from 'node:fs/promises';
import { HoldfastError } from '../model/errors.ts';
import { isLevel, type Levels } from '../model/feature-level.ts';
import type { HostId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import { writeFileDurably } from '../platform/disk/durable-file.ts';
import type { JoinHandler, JoinTicket } from '../platform/net/join-channel.ts';
import { changed, type Members, readMembers } from '../platform/net/members.ts';
import {
  type Authority,
  createJoinToken,
  fingerprint,
  signHost,
  tokenValidityMs,
} from '../platform/net/pki.ts';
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
  readonly usedAt: number;
}

/** Used tokens are remembered for longer than any token is valid, even if clocks are set back. */
const rememberMs = 30 * 24 * 3_600_000 + tokenValidityMs;

/** `reached`: the hosts that this one can reach, itself included. `levels`: those in effect on this host. */
export function createJoinTokens(
  config: HostConfig,
  members: Members,
  reached: () => readonly HostId[],
  levels: () => Levels,
): JoinTokens {
  const file = statePaths(config.dataDir).usedTokens;
  let earlier: Promise<unknown> = Promise.resolve();

  async function authority(): Promise<Authority> {
    if (members.get(config.name)?.removed) {
      const text = `${config.name} was removed from the cluster and cannot admit hosts. Move its ca.key to another host`;
      throw new HoldfastError('unauthorized', text, { todo: '' });
    }
    if (config.tls.caKey === null) {
      const issuers = members.list().filter((member) => member.issuer);
      const names = issuers.map((member) => member.name).join(' or ');
      const where = names === '' ? 'no known host has it' : `run the command on ${names}`;
      const message = `${config.name} does not have the key of the cluster CA; ${where}`;
      throw new HoldfastError('unauthorized', message, { todo: '' });
    }
    return {
      certificate: await readFile(config.tls.ca, 'utf8'),
      key: await readFile(config.tls.caKey, 'utf8'),
    };
  }

  /** Throws if an issuer in another partition might admit a host of the same name: both hosts would hold the same
   * locks. */
  function assertNoRivalIssuer(): void {
    const there = reached();
    const known = members.list();
    const silent = known.filter(({ name }) => name !== config.name && !there.includes(name));
    if (2 * silent.length < known.length || !silent.some(({ issuer }) => issuer)) return;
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

  async function accept(request: JsonValue, ticket: JoinTicket): Promise<JsonValue> {
    const ca = await authority();
    if (ticket.issuer !== config.name) {
      throw new HoldfastError('unauthorized', `This token is valid only at ${ticket.issuer}`);
    }
    const { csr, supportedLevel, ...described } = readRequest(request);
    levelsFor(described.member.name, supportedLevel);
    const asked = fingerprint(JSON.stringify([described.member.name, csr]));
    const member = { ...described.member, joinedWith: asked };
    const used = await loadUsed(file);
    const earlierUse = used[ticket.serial];
    if (earlierUse !== undefined && earlierUse.request !== asked) {
      throw new HoldfastError('unauthorized', 'This token has already been used');
    }
    const known = members.get(member.name);
    if (known?.removed === true) {
      const text = `The host "${member.name}" was removed from the cluster, and its name cannot be used again`;
      throw new HoldfastError('name-in-use', text);
    }
    let use = lastOf(member.name, used);
    // Another issuer may have given the name to another machine since.
    const isTaken = known !== undefined && known.joinedWith !== asked;
    if (isTaken) {
      throw new HoldfastError('name-in-use', `The cluster already has a host "${member.name}"`);
    }
    // If the host is not a member as far as is known here, another issuer may have given its name since.
    if (known === undefined) assertNoRivalIssuer();
    if (use?.request !== asked) {
      use = {
        name: member.name,
        request: asked,
        certificate: await signHost(ca, csr, member.name),
        usedAt: 0,
      };
    }
    used[ticket.serial] = { ...use, usedAt: Date.now() };
    await writeFileDurably(file, `${JSON.stringify(used)}\n`);
    // The host's addresses may have been corrected since its first request.
    await members.merge([known === undefined ? member : changed(known, member)], member.name);
    // The floor may have risen while the member was saved, and this host may have reported it without the new member.
    const joined = levelsFor(member.name, supportedLevel);
    return { certificate: use.certificate, members: [...members.all()], levels: joined };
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
    ...described
  } = (request ?? {}) as { [key: string]: JsonValue };
  if (typeof csr !== 'string')
    throw new HoldfastError('bad-request', 'The signing request is missing');
  const [member] = readMembers([{ ...described, issuer: false }]);
  if (member === undefined) throw new HoldfastError('bad-request', 'The host is not described');
  if (member.kind !== 'full' && member.kind !== 'witness') {
    throw new HoldfastError('bad-request', `"${member.kind}" is not a kind of host`);
  }
  return { member, csr, supportedLevel: isLevel(supportedLevel) ? supportedLevel : 0 };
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
