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
import { HoldfastError } from '../../model/errors.ts';
import { isLevel, type Levels } from '../../model/feature-level.ts';
import { wantedCaKeyHolders } from '../../model/host.ts';
import type { HostId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { oldestAccepted } from '../../model/revocation.ts';
import { smallFile } from '../../platform/disk/durable-file.ts';
import type { JoinHandler, JoinTicket } from '../../platform/net/join-channel.ts';
import {
  changed,
  installationOf,
  type Member,
  type Members,
  readMembers,
} from '../../platform/net/members.ts';
import {
  type Authority,
  createJoinToken,
  fingerprint,
  signHost,
  tokenValidityMs,
} from '../../platform/net/pki.ts';
import { isSignedBy } from '../../platform/net/trust.ts';
import type { SmallFile } from '../../ports/small-file.ts';
import { siteMapOf, siteWithAllCopies } from '../../storage/placement/sites.ts';
import { readNextCa } from '../ca/next-ca.ts';
import { assertNoCaRotation, readCaKey } from '../ca-key.ts';
import { type HostConfig, statePaths } from '../config.ts';
import { advertisedAddress } from '../own-entry.ts';
import { assertUsableName, claimName, type Issuer, type IssuerHost } from './names.ts';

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

/** Used tokens are remembered for longer than any token is valid, even if clocks are set back. */
const rememberMs = 30 * 24 * 3_600_000 + tokenValidityMs;

export function createJoinTokens(
  config: HostConfig,
  members: Members,
  reached: () => readonly HostId[],
  levels: () => Levels,
  host: IssuerHost | null = null,
  usedFile: SmallFile = smallFile(statePaths(config.dataDir).usedTokens),
): JoinTokens {
  const context = { config, members, reached, levels, host };
  const admissions = new Mutex();

  return {
    async create() {
      const issuer = await authority(context);
      const expiresAt = Date.now() + tokenValidityMs;
      const { name, cluster, storage, ha } = config;
      const own = members.get(name);
      const addresses = [
        advertisedAddress(storage.address, own?.storageAddress ?? storage.address),
        advertisedAddress(ha.address, own?.haAddress ?? ha.address),
      ];
      return {
        token: await createJoinToken(issuer, {
          cluster,
          issuer: name,
          issuerVersion: own && oldestAccepted(own),
          addresses,
        }),
        expiresAt,
      };
    },
    // One at a time: two hosts must not be given the same name.
    accept: (request, ticket) => admissions.run(() => admit(context, usedFile, request, ticket)),
  };
}

function readRequest(request: JsonValue) {
  const {
    request: csr,
    supportedLevel,
    joinVersion: _version,
    // The issuer decides these.
    installation: _installation,
    generation: _generation,
    caKeySent: _caKeySent,
    caKeyUnconfirmed: _caKeyUnconfirmed,
    ca: _ca,
    caPhase: _caPhase,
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

/** Whether the installation that this use admitted has been removed since. Its token must not undo the removal. */
function wasRemoved(use: UsedToken, known: Member | undefined): boolean {
  return known?.removed === true && (use.installation ?? 1) <= installationOf(known);
}

/** Returns the last use of a token for this name. The host of an earlier use may never have received the reply. */
function lastOf(name: HostId, used: Record<string, UsedToken>): UsedToken | null {
  const all = Object.values(used).filter((use) => use.name === name);
  return all.sort((a, b) => b.usedAt - a.usedAt)[0] ?? null;
}

async function loadUsed(file: SmallFile, path: string): Promise<Record<string, UsedToken>> {
  const text = (await file.read()) ?? '{}';
  try {
    const entries = Object.entries(JSON.parse(text) as Record<string, UsedToken>);
    return Object.fromEntries(entries.filter(([, use]) => use.usedAt > Date.now() - rememberMs));
  } catch (cause) {
    // The advice is part of the message, because a joining host is sent no hints.
    const text = `${path} is damaged. Use a token of another host. Delete that file and its copy when all tokens of this host have expired, which takes an hour`;
    throw new HoldfastError('bad-request', text, { cause });
  }
}

async function admit(
  context: Issuer,
  file: SmallFile,
  request: JsonValue,
  ticket: JoinTicket,
): Promise<JsonValue> {
  const { config, members } = context;
  const ca = await authority(context);
  if (ticket.issuer !== config.name) {
    throw new HoldfastError('unauthorized', `This token is valid only at ${ticket.issuer}`);
  }
  const { csr, supportedLevel, ...described } = readRequest(request);
  levelsFor(context, described.member.name, supportedLevel);
  assertUsableName(context, described.member.name);
  const asked = fingerprint(JSON.stringify([described.member.name, csr]));
  const { name } = described.member;
  const used = await loadUsed(file, statePaths(config.dataDir).usedTokens);
  const earlierUse = used[ticket.serial];
  if (earlierUse !== undefined && earlierUse.request !== asked) {
    throw new HoldfastError('unauthorized', 'This token has already been used');
  }
  if (earlierUse !== undefined && wasRemoved(earlierUse, members.get(name))) {
    const text = `The host "${name}" was removed from the cluster after it had used this token. Join with a new token`;
    throw new HoldfastError('name-in-use', text);
  }
  const installation = await claimName(context, { ...described.member, joinedWith: asked });
  const known = members.get(name);
  const numbered = installation > 1 ? { installation } : {};
  const sendsKey = needsCaKey(context, described.member);
  const caMark = members.get(config.name)?.ca;
  const member: Member = {
    ...described.member,
    ...(caMark === undefined ? {} : { ca: caMark }),
    joinedWith: asked,
    ...numbered,
    ...(sendsKey ? { caKeySent: true } : {}),
  };
  let use = lastOf(name, used);
  if (
    use?.request !== asked ||
    (use.installation ?? 1) !== installation ||
    !isSignedBy(ca.certificate, use.certificate)
  ) {
    const certificate = await signHost(ca, csr, name, undefined, installation);
    use = { name, request: asked, certificate, ...numbered, usedAt: 0 };
  }
  used[ticket.serial] = { ...use, usedAt: Date.now() };
  await file.write(`${JSON.stringify(used)}\n`);
  // The host's addresses may have been corrected since its first request.
  await members.merge([known === undefined ? member : changed(known, member)], member.name);
  // The floor may have risen while the member was saved, and this host may have reported it without the new member.
  const joined = levelsFor(context, member.name, supportedLevel);
  const answer = { certificate: use.certificate, members: [...members.all()], levels: joined };
  return sendsKey ? { ...answer, caKey: ca.key } : answer;
}

async function authority(context: Issuer): Promise<Authority> {
  const { config, members } = context;
  if (members.get(config.name)?.removed) {
    const text = `${config.name} was removed from the cluster and cannot admit hosts`;
    throw new HoldfastError('unauthorized', text, { hint: '' });
  }
  assertNoCaRotation(config.name, (await readNextCa(config)) !== null);
  const key = await readCaKey(config);
  if (key === null) {
    const issuers = members
      .list()
      .filter(
        ({ name, issuer, ca }) =>
          issuer && name !== config.name && ca === members.get(config.name)?.ca,
      );
    const names = issuers.map((member) => member.name).join(' or ');
    const where = names === '' ? 'no known host has it' : `run the command on ${names}`;
    const message = `${config.name} does not have the key of the cluster CA; ${where}`;
    throw new HoldfastError('unauthorized', message, { hint: '' });
  }
  return { certificate: await readFile(config.tls.ca, 'utf8'), key };
}

/** Returns the levels for a host that joins; throws if its build is locked out. */
function levelsFor(context: Issuer, name: HostId, supportedLevel: number): Levels {
  const { levels } = context;
  const { floor, level } = levels();
  if (supportedLevel >= floor) return { floor, level };
  const text = `The cluster requires feature level ${floor}, and the build on ${name} supports only level ${supportedLevel}. Upgrade Holdfast there and join again`;
  throw new HoldfastError('upgrade-required', text);
}

/** The first three hosts get the key, and the first full host of a second site. A host that has missed a rotation has the
 * key of another CA. */
function needsCaKey(
  { members, config }: Issuer,
  joining: Pick<Member, 'name' | 'kind' | 'site'>,
): boolean {
  const own = members.get(config.name)?.ca;
  const holders = members
    .list()
    .filter(
      ({ name, issuer, caKeySent, ca }) =>
        name !== joining.name && (issuer || caKeySent) && ca === own,
    );
  const sites = siteMapOf(
    [...holders, joining].map(({ name, kind, site = null }) => ({
      host: name,
      kind: kind === 'full' ? kind : 'witness',
      site,
    })),
  );
  const names = holders.map(({ name }) => name);
  return holders.length < wantedCaKeyHolders || siteWithAllCopies(sites, names) !== null;
}
