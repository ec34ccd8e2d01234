// Three real daemons on loopback addresses, set up with the command line as a user would. Unlike the lab they need no
// root, and their folder can be on any device.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createClient } from '../../src/api/client/client.ts';
import { changeConfig, type HostSettings } from '../../src/lab/infra/config-file.ts';
import { run } from '../../src/lab/program.ts';
import { type Child, program as ownProgram, start, waitFor } from './processes.ts';

export const hostNames = ['h1', 'h2', 'h3'];
export const withoutQemu = { hypervisor: { driver: 'process' } };

/** `network`: the first three numbers of the addresses. Commands go to the first daemon. `program`: the
 * `bin/holdfast` of a built checkout. If the folder has the hosts already, they are only started. */
export async function startDaemons(
  folder: string,
  network: string,
  settings: HostSettings,
  env = {},
  program = ownProgram,
) {
  const socketOf = (name: string) => join(folder, name, 'data/run/api.sock');
  const command = [program, '--socket', socketOf('h1')];
  const clientOf = (name: string) => createClient([socketOf(name)]);
  const client = clientOf('h1');
  const processes: Child[] = [];
  /** Starts a host's daemon, which takes the place of its last one in `processes`. */
  const startHost = (name: string, build = program, variables = env): Child => {
    const cwd = join(folder, name);
    const args = ['host', 'run', '--config', join(cwd, 'config.yaml')];
    const daemon = start([build, ...args], `${cwd}.log`, { env: variables, cwd });
    processes[hostNames.indexOf(name)] = daemon;
    return daemon;
  };
  const isFormed = hostNames.every((name) => existsSync(join(folder, name, 'config.yaml')));
  for (const [index, name] of hostNames.entries()) {
    if (isFormed) {
      startHost(name);
      continue;
    }
    const [cwd, address] = [join(folder, name), `${network}.${index + 1}`];
    const make =
      index === 0
        ? ['cluster', 'init', '--host']
        : ['host', 'join', '--token', await client.createToken(), '--name'];
    const addresses = ['--storage-address', `${address}:7480`, '--ha-address', `${address}:7481`];
    await run([program, ...make, name, '--dir', cwd, ...addresses]);
    changeConfig(join(cwd, 'config.yaml'), settings);
    const daemon = startHost(name);
    const isOnline = async () =>
      (await client.hosts()).filter(({ storage }) => storage === 'reachable').length > index;
    await waitFor(`${name} is online`, isOnline, daemon, 100);
  }
  const holdfast = (...args: string[]) => run([...command, ...args]);
  const removeVm = (name: string) =>
    waitFor(
      'the VM is removed',
      async () => (await holdfast('vm', 'remove', name, '--purge').catch(() => null)) !== null,
    );
  return { processes, client, clientOf, startHost, command, holdfast, removeVm };
}
