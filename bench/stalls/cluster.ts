// One real daemon whose directory has 10,000 VMs, with an admin on its socket and a project's member on its HTTPS port.
// Half of the VMs are the member's, and the others are spread over as many projects as a cluster can have.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { RequestOptions } from 'node:https';
import { join } from 'node:path';
import { createClient } from '../../src/api/client/client.ts';
import { changeConfig } from '../../src/lab/infra/config-file.ts';
import { run } from '../../src/lab/program.ts';
import { program, start, waitFor } from '../harness/processes.ts';
import type { Commands } from './daemon.ts';
import { addressOf, crowdName, largeVm, password, project, vmCount } from './samples.ts';

const otherProjects = 198;
const httpsPort = 7443;

export async function startCluster(folder: string) {
  await run(['ip', 'link', 'add', 'br0', 'up', 'type', 'bridge']);
  const addresses = ['--storage-address', '127.0.1.1:7480', '--ha-address', '127.0.2.1:7481'];
  await run([program, 'cluster', 'init', '--host', 'h1', '--dir', folder, ...addresses]);
  const config = join(folder, 'config.yaml');
  changeConfig(config, { hypervisor: { accelerator: 'tcg' } });
  const command = [process.execPath, join(import.meta.dirname, 'daemon.ts'), config];
  const env = { NODE_OPTIONS: '--max-semi-space-size=8' };
  const daemon = start(command, `${folder}.log`, { ipc: true, cwd: folder, env });
  async function ask<Name extends keyof Commands>(name: Name, ...args: Parameters<Commands[Name]>) {
    daemon.send({ command: name, args });
    const [{ answer }] = await once(daemon, 'message', { signal: daemon.exited });
    return answer as Awaited<ReturnType<Commands[Name]>>;
  }
  const socketPath = join(folder, 'data/run/api.sock');
  const client = createClient([socketPath]);
  await waitFor(
    'h1 is the master',
    async () => (await client.cluster()).master !== null,
    daemon,
    250,
  );
  const { vm, backup, token } = await setUp(client, folder);
  const changes = Array.from({ length: vmCount }, (_, n) => ({
    'the-original': crowdName(n),
    '10.255.0.1': addressOf(n + 1),
    '52:54:00:ff:ff:ff': `52:54:00:00${n.toString(16).padStart(4, '0').replace(/../g, ':$&')}`,
    ...(n % 2 === 1 && { [project]: `p${(n >> 1) % otherProjects}` }),
  }));
  await ask('copy', vm, changes);
  const callers: Record<'admin' | 'member', RequestOptions> = {
    admin: { socketPath },
    member: {
      protocol: 'https:',
      host: '127.0.2.1',
      port: httpsPort,
      servername: 'h1',
      ca: readFileSync(join(folder, 'ca.crt')),
      headers: { authorization: `Bearer ${token}` },
    },
  };
  return { ask, callers, backup };
}

async function setUp(client: ReturnType<typeof createClient>, folder: string) {
  const call = client.call.bind(client);
  await call('POST /v1/policies/:policy/default', { policy: 'single' });
  await call('PUT /v1/cluster/remote-access', { body: { enabled: true, port: httpsPort } });
  const location = join(folder, 'repo');
  await call('POST /v1/backup-repositories', { body: { name: 'repo', location } });
  const body = {
    networks: ['br0'],
    repositories: ['repo'],
    filter: 'ip' as const,
    addresses: ['10.0.0.0/8'],
    quota: { cpus: 10 * vmCount },
  };
  await call('POST /v1/projects', { body: { ...body, name: project } });
  for (let n = 0; n < otherProjects; n += 1)
    await call('POST /v1/projects', {
      body: { name: `p${n}`, filter: 'ip', addresses: body.addresses },
    });
  for (const name of ['alice', 'bob'])
    await call('POST /v1/users', { body: { name, role: 'none', password } });
  const grant = { user: 'alice', role: 'operator' as const };
  await call('POST /v1/projects/:project/grant', { project, body: grant });
  await call('POST /v1/firewall-groups', { body: { name: 'web', project } });
  await call('POST /v1/vms', { body: largeVm('large') });
  const nics = [{ bridge: 'br0', mac: '52:54:00:ff:ff:ff', addresses: ['10.255.0.1'] }];
  const { id: vm } = await call('POST /v1/vms', { body: { ...largeVm('the-original'), nics } });
  const holdfast = [program, '--context', join(folder, 'context.yaml'), '-o', 'json'];
  await run([...holdfast, 'snapshot', 'create', 'large', 'first']);
  const saved = await run([...holdfast, 'backup', 'create', 'large', '--to', 'repo']);
  const { token } = await call('POST /v1/tokens', { body: { name: 'bench', user: 'alice' } });
  return { vm, backup: (JSON.parse(saved) as { id: string }).id, token };
}
