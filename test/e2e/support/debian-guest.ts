// What the tests with a Debian guest share: the image of `make debian-image`, SSH, and the consoles of a failed test.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { onTestFailed } from 'vitest';
import type { bridgedLab } from './bridged-lab.ts';

export const image = fileURLToPath(new URL('../../../build/debian/debian.qcow2', import.meta.url));
export const address = '192.0.2.50';
export const MINUTE_MS = 60_000;
/** An emulated boot takes half a minute on an idle machine, and many times that on a loaded one. */
export const patiently = { timeout: 12 * MINUTE_MS, interval: 1000 };

export function sshCommand(
  folder: string,
  hostKeyChecking: string,
  script: string,
  login = `debian@${address}`,
): string[] {
  const options = {
    BatchMode: 'yes',
    ConnectTimeout: 60,
    IdentitiesOnly: 'yes',
    IdentityAgent: 'none',
    GlobalKnownHostsFile: '/dev/null',
    UserKnownHostsFile: join(folder, 'known_hosts'),
    StrictHostKeyChecking: hostKeyChecking,
  };
  const flags = Object.entries(options).map(([name, value]) => `-o${name}=${value}`);
  return ['ssh', '-F', 'none', '-i', join(folder, 'key'), ...flags, login, script];
}

export function showConsolesOnFailure(lab, vm: string): () => void {
  let text = '';
  onTestFailed(() => console.error(text));
  // The lab is gone by the time of the report, so the logs are read earlier.
  return () => {
    const logs = lab.cluster.hosts.flatMap(({ runDir }) =>
      ['serial.log', 'guest.log'].map((name) => join(runDir, vm, name)),
    );
    const events = lab.cluster.hosts.flatMap(({ log }) =>
      readFileSync(log, 'utf8')
        .split('\n')
        .filter((line) => line.includes('"event":"vm.')),
    );
    text = logs
      .filter((log) => existsSync(log))
      .map((log) => `${log}:\n${readFileSync(log, 'utf8').slice(-4000)}`)
      .concat(events)
      .join('\n');
  };
}

type Lab = Awaited<ReturnType<typeof bridgedLab>>;

/** A DHCP server with one reservation. It offers to a DISCOVER (1), and acknowledges a REQUEST. */
const dhcpServer = (
  mac: string,
): string => `const socket = require('node:dgram').createSocket('udp4');
  socket.on('message', (request) => {
    if (request.toString('hex', 28, 34) !== '${mac.replaceAll(':', '')}') return;
    const type = [53, 1, request[242] === 1 ? 2 : 5];
    const options = [...type, 54, 4, 192, 0, 2, 1, 1, 4, 255, 255, 255, 0, 51, 4, 0, 1, 0, 0, 255];
    const reply = Buffer.concat([request.subarray(0, 240), Buffer.from(options)]);
    reply[0] = 2;
    reply.set([${address.replaceAll('.', ',')}], 16);
    socket.send(reply, 68, '255.255.255.255');
  }).bind(67, () => socket.setBroadcast(true));`;

export async function serveDhcp(lab: Lab, mac: string): Promise<void> {
  await lab.onClient('ip', 'route', 'add', '255.255.255.255', 'dev', 'guests');
  lab.spawnOnClient(process.execPath, '-e', dhcpServer(mac));
}

/** What the guest's service answers to the lab's client. */
export async function counterAt(lab: Lab, at: string) {
  const get = `fetch('http://${at}/', { signal: AbortSignal.timeout(10_000) })
    .then((reply) => reply.text()).then(console.log)`;
  return JSON.parse(await lab.onClient(process.execPath, '-e', get));
}
