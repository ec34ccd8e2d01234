// The guard of the cluster address alone, in a network namespace of its own.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { locate } from '../../../src/daemon/artifacts/artifacts.ts';
import { run } from '../../../src/lab/program.ts';

const setUp = `
  for device in all default; do echo 0 >/proc/sys/net/ipv4/conf/$device/promote_secondaries; done
  ip link add lan up type bridge
  ip addr add 192.0.2.1/24 dev lan
  "$0" --address lan 192.0.2.10 24
  ip -o -4 addr show dev lan`;

it("leaves the host's own address after its interface was configured anew", async () => {
  const guard = locate('guard');
  await guard.ensure(() => {});
  const host = spawn('unshare', ['--net', 'sh', '-ec', setUp, `${guard.folder}/guard`]);
  onTestFinished(() => void host.stdin.end());
  const ip = (line: string) =>
    run(['nsenter', '-n', '-t', `${host.pid}`, 'ip', ...line.split(' ')]);
  let output = '';
  for (const stream of [host.stdout, host.stderr]) stream.on('data', (part) => (output += part));
  host.stdin.write(Buffer.from(BigInt64Array.of(2n ** 50n).buffer));
  await expect.poll(() => output, { timeout: 20_000 }).toBe('held\n');

  await ip('-4 addr flush dev lan');
  await expect.poll(() => ip('addr show dev lan'), { timeout: 20_000 }).toContain('192.0.2.10/24');
  await ip('addr add 192.0.2.1/24 dev lan');
  host.stdin.end();
  await once(host, 'close');
  expect(output).toContain('192.0.2.1/24');
  expect(output).not.toContain('192.0.2.10/24');
});
