// Three real daemons on loopback, and the `holdfast` command for the first of them.

import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { start, waitFor } from './processes.mjs';

const run = promisify(execFile);
const program = path.join(import.meta.dirname, '../../bin/holdfast');

export function daemonsIn(folder) {
  const at = (name) => path.join(folder, name);
  const viaFirst = [program, '--context', at('h1/context.yaml')];
  const holdfast = async (...args) => (await run(process.execPath, [...viaFirst, ...args])).stdout;

  async function startHost(number, { network, configure }, ...command) {
    const host = `h${number}`;
    const address = `${network}.${number}`;
    const addresses = ['--storage-address', `${address}:7480`, '--ha-address', `${address}:7481`];
    await run(process.execPath, [program, ...command, host, '--dir', at(host), ...addresses]);
    const config = at(`${host}/config.yaml`);
    writeFileSync(config, configure(readFileSync(config, 'utf8')));
    const daemon = start(process.execPath, [program, 'host', 'run', '--config', config], {
      log: at(`${host}.log`),
    });
    const isOnline = async () => {
      const hosts = JSON.parse(await holdfast('-o', 'json', 'host', 'list').catch(() => '[]'));
      return hosts.filter(({ storage }) => storage === 'reachable').length === number;
    };
    await waitFor(`${host} is online`, isOnline, daemon, 120_000, 500);
    return daemon;
  }

  /** `configure` edits the text of each configuration. Resolves with the first daemon. */
  async function startAll(options) {
    const daemon = await startHost(1, options, 'cluster', 'init', '--host');
    for (const number of [2, 3]) {
      const token = (await holdfast('host', 'token')).trim();
      await startHost(number, options, 'host', 'join', '--token', token, '--name');
    }
    return daemon;
  }

  return { viaFirst, holdfast, startAll };
}
