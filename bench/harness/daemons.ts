// Three real daemons on loopback addresses, set up with the command line as a user would. Unlike the lab they need no
// root, and their folder can be on any device.

import { join } from 'node:path';
import { createClient } from '../../src/api/client/client.ts';
import { changeConfig, type HostSettings } from '../../src/lab/infra/config-file.ts';
import { run } from '../../src/lab/program.ts';
import { type Child, program, start, waitFor } from './processes.ts';

export const hostNames = ['h1', 'h2', 'h3'];
export const withoutQemu = { hypervisor: { driver: 'process' } };

/** `network`: the first three numbers of the addresses. Commands go to the first daemon. */
export async function startDaemons(
  folder: string,
  network: string,
  settings: HostSettings,
  env = {},
) {
  const socket = join(folder, 'h1/data/run/api.sock');
  const command = [program, '--socket', socket];
  const client = createClient([socket]);
  const processes: Child[] = [];
  for (const [index, name] of hostNames.entries()) {
    const [cwd, address] = [join(folder, name), `${network}.${index + 1}`];
    const make =
      index === 0
        ? ['cluster', 'init', '--host']
        : ['host', 'join', '--token', await client.createToken(), '--name'];
    const addresses = ['--storage-address', `${address}:7480`, '--ha-address', `${address}:7481`];
    await run([program, ...make, name, '--dir', cwd, ...addresses]);
    const config = join(cwd, 'config.yaml');
    changeConfig(config, settings);
    const daemon = start([program, 'host', 'run', '--config', config], `${cwd}.log`, { env, cwd });
    processes.push(daemon);
    const isOnline = async () =>
      (await client.hosts()).filter(({ storage }) => storage === 'reachable').length > index;
    await waitFor(`${name} is online`, isOnline, daemon, 100);
  }
  const holdfast = (...args: string[]) => run([...command, ...args]);
  const removeVm = (name: string) =>
    waitFor(
      'the VM is removed',
      async () => (await holdfast('vm', 'remove', name).catch(() => null)) !== null,
    );
  return { processes, client, command, holdfast, removeVm };
}
