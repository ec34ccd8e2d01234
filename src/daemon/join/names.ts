// Whether a host that joins may have the name that it asks for.

import { setTimeout as pause } from 'node:timers/promises';
import type { ClaimName } from '../../host/name-claims.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { Levels } from '../../model/feature-level.ts';
import type { HostId } from '../../model/ids.ts';
import { foldName } from '../../model/names.ts';
import { installationOf, type Member, type Members } from '../../platform/net/members.ts';
import type { HostConfig } from '../config.ts';

/** What an issuer can ask of a running host. */
export interface IssuerHost {
  /** Resolves when all members have agreed that a new installation takes this name of a removed host. */
  agreeOnReuse(name: HostId): Promise<void>;
  /** Resolves when no other issuer can give out this new name for a while. */
  readonly claimName: ClaimName;
  /** How long a host that has just started may take to become reachable. */
  readonly connectWithinMs: number;
}

export interface Issuer {
  readonly config: HostConfig;
  readonly members: Members;
  /** The hosts that this one can reach, itself included. */
  readonly reached: () => readonly HostId[];
  readonly levels: () => Levels;
  /** Null: the names of removed hosts are refused. */
  readonly host: IssuerHost | null;
}

/** Throws if users could mistake this name for that of a member. */
export function assertUsableName({ members }: Issuer, name: HostId): void {
  if (members.list().some((member) => member.name === name)) return;
  const alike = members.list().find((other) => foldName(other.name) === foldName(name));
  if (alike === undefined) return;
  const text = `The cluster already has a host "${alike.name}", which differs from "${name}" only in case`;
  throw new HoldfastError('name-in-use', text);
}

/** Returns the number of the installation that gets the name. Rejects if the name is not free for this request. */
export async function claimName(context: Issuer, { name, joinedWith }: Member): Promise<number> {
  const { members, host } = context;
  const known = members.get(name);
  if (known === undefined) {
    // The host is not a member as far as is known here, but another issuer may have given its name since.
    await assertNoRivalIssuer(context, host?.connectWithinMs ?? 0);
    // A host that was just cut off still seems reachable, so only those that answer count in the end.
    await host?.claimName(name, (answered) => assertNoRivalIssuer(context, 0, answered));
  } else if (known.removed === true) {
    if (host === null) {
      const text = `The host "${name}" was removed from the cluster, and its name cannot be used again. Choose another name`;
      throw new HoldfastError('name-in-use', text);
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

/** Rejects if an issuer in another partition might admit a host of the same name: both hosts would hold the same
 * locks. A majority is enough only once the other issuers know of this one: until then they admit without it. */
async function assertNoRivalIssuer(
  context: Issuer,
  timeoutMs: number,
  there = context.reached(),
): Promise<void> {
  const { config, members } = context;
  const known = members.list();
  const silent = known.filter(({ name }) => name !== config.name && !there.includes(name));
  const isConfirmed = members.get(config.name)?.caKeyUnconfirmed !== true;
  if ((isConfirmed && 2 * silent.length < known.length) || !silent.some(({ issuer }) => issuer))
    return;
  if (timeoutMs > 0) return pause(100).then(() => assertNoRivalIssuer(context, timeoutMs - 100));
  const names = silent.map(({ name }) => name).join(', ');
  const text = `${config.name} cannot reach ${names}, where a host of the same name could join meanwhile. Join when they are back, or remove those that are permanently lost`;
  throw new HoldfastError('conflict', text);
}
