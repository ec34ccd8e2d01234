// A lab whose guest segment has the cluster address, seen from the client on that segment.

import { writeFileSync } from 'node:fs';
import { expect } from 'vitest';
import { segmentAddress } from '../../../src/lab/infra/guest-network.ts';
import { inHost } from '../../../src/lab/infra/namespaces.ts';
import { run } from '../../../src/lab/program.ts';
import { bridgedLab } from '../../e2e/support/bridged-lab.ts';

export const clusterIp = segmentAddress(100);
export const clusterUrl = `https://${clusterIp}:7443`;
const password = 'a long test password';
export const patiently = { timeout: 60_000, interval: 100 };

export async function addressLab(signal: AbortSignal) {
  const lab = await bridgedLab(signal);
  const { cluster } = lab;
  const names = cluster.hosts.map(({ name }) => name);
  const cli = (line: string, host = 'h3') => lab.holdfast(cluster.host(host), ...line.split(' '));
  const ip = (host: string, line: string) =>
    run([...inHost(cluster.lab.id, host), 'ip', ...line.split(' ')]);
  const has = async (host: string, address: string) =>
    (await ip(host, `-o addr show to ${address}`)) !== '';

  /** Waits until the kernel of another host has the address. By then `former` must have lost it. */
  async function holderAfter(former: string | null, address = clusterIp): Promise<string> {
    let holder = '';
    await expect
      .poll(async () => {
        for (const name of names) if (name !== former && (await has(name, address))) holder = name;
        return holder;
      }, patiently)
      .not.toBe('');
    if (former !== null) expect(await has(former, address)).toBe(false);
    return holder;
  }

  const passwordFile = `${lab.folder}/password`;
  writeFileSync(passwordFile, password);
  await cli(`user create alice --role admin --password-file ${passwordFile}`);
  const { fingerprint } = JSON.parse(await cli('cluster remote-access on -o json'));
  return { ...lab, names, cli, ip, has, holderAfter, passwordFile, fingerprint };
}
