// Warns of a protected VM that cannot fail over, because only one host has its bridges.

import type { ApiClient } from '../../api/client.ts';
import type { VmReply } from '../../api/schemas.ts';
import type { Session } from '../session.ts';

export async function warnIfOneHost(
  session: Session,
  client: ApiClient,
  { name, spec }: VmReply,
): Promise<void> {
  const bridges = [...new Set((spec.nics ?? []).flatMap(({ bridge }) => bridge ?? []))];
  if (session.json || !spec.protected || bridges.length === 0) return;
  const hosts = (await client.hosts().catch(() => [])).filter((host) => host.capabilities);
  const able = hosts.filter((host) =>
    bridges.every((one) => host.capabilities?.bridges.includes(one)),
  );
  if (hosts.length < 2 || able.length !== 1) return;
  const has = `only ${able[0]?.name} has bridge ${bridges.join(' and ')}`;
  session.io.err(`warning: ${has}, so ${name} cannot be restarted on another host.\n`);
}
