// Lets a browser on this machine reach the hosts of a lab. The listening sockets are opened here, on loopback, and
// handed to a process in the namespace of the lab's switches, which ends with the lab. The machine's own interfaces and
// routes stay untouched.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { defaultHttpsPort } from '../../model/settings/access.ts';
import { entryPoint } from '../../platform/program-files.ts';
import type { Network } from '../../scenario/scenario.ts';
import { run } from '../program.ts';
import { addressOf, besideHosts } from './namespaces.ts';

/** The relay has the last address of the network, which it shares with Ceph. */
const relayIndex = 253;

/** Relays a loopback port to the HTTPS port of each host on `network`. Returns their URLs, in the hosts' order. */
export async function relayHttps(lab: string, network: Network, hosts: number): Promise<string[]> {
  const own = `${addressOf(network, relayIndex)}/24`;
  await run([...besideHosts(lab), 'ip', 'addr', 'replace', own, 'dev', network]);
  const [program = '', ...args] = besideHosts(lab);
  const child = spawn(program, [...args, process.execPath, entryPoint('relay-worker')], {
    detached: true,
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  const exited = new AbortController();
  child.once('exit', () => exited.abort(new Error('the relay to the hosts has exited')));
  const urls: string[] = [];
  for (let index = 0; index < hosts; index += 1) {
    const server = createServer().listen(0, '127.0.0.1');
    try {
      await once(server, 'listening');
      urls.push(`https://127.0.0.1:${(server.address() as AddressInfo).port}`);
      child.send({ host: addressOf(network, index), port: defaultHttpsPort }, server);
      await once(child, 'message', { signal: exited.signal });
    } finally {
      server.close();
    }
  }
  child.disconnect();
  child.unref();
  return urls;
}
