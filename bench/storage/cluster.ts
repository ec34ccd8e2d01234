// Three store processes on loopback addresses, with certificates of one authority.

import { once } from 'node:events';
import { mkdir } from 'node:fs/promises';
import path from 'node:path';
import { hostId } from '../../src/model/ids.ts';
import { createAuthority, createHostRequest, signHost } from '../../src/platform/net/pki.ts';
import { type Child, start, waitFor } from '../harness/processes.ts';
import type { Commands } from './host.ts';

const port = 7470;
/** As `bin/holdfast` has it. */
const daemonArgv = ['--max-semi-space-size=8'];

export interface StoreHost {
  readonly name: string;
  readonly child: Child;
  /** Runs one of host.ts's commands. A host takes one at a time. */
  ask<Name extends keyof Commands>(
    command: Name,
    ...args: Parameters<Commands[Name]>
  ): Promise<Awaited<ReturnType<Commands[Name]>>>;
}

export async function startCluster(folder: string, network: string) {
  const authority = await createAuthority('bench');
  const addresses = new Map([1, 2, 3].map((n) => [hostId(`host-${n}`), `${network}.${n}:${port}`]));
  async function startHost(name: string): Promise<StoreHost> {
    const self = hostId(name);
    const { key, request } = await createHostRequest(self);
    const certificate = await signHost(authority, request, self);
    const own = path.join(folder, name);
    await mkdir(own, { mode: 0o700 });
    const node = [process.execPath, ...daemonArgv];
    const child = start([...node, `${import.meta.dirname}/host.ts`], `${own}.log`, { ipc: true });
    const answer = async () => (await once(child, 'message', { signal: child.exited }))[0].answer;
    const ask: StoreHost['ask'] = (command, ...args) => {
      child.send({ command, args });
      return answer();
    };
    await ask('begin', self, own, addresses, { ca: authority.certificate, certificate, key });
    return { name, child, ask };
  }
  const hosts = await Promise.all([startHost('host-1'), startHost('host-2'), startHost('host-3')]);
  for (const { child, ask } of hosts) {
    await waitFor('the hosts see each other', async () => (await ask('reachable')) === 3, child);
  }
  return hosts;
}
