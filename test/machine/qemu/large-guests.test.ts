// Time limits that grow with a guest's memory.

import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { GuardClient } from '../../../src/qemu/guest/guard-client.ts';
import { freeingMs } from '../../../src/qemu/guest/process.ts';
import { LiveSize } from '../../../src/qemu/hotplug/live-size.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';
import { tempFolder } from './support.ts';

const GiB = 2 ** 30;

test('the kernel gets its 0.1 s for each GiB of a killed guest, but not for ever', async () => {
  const path = `${tempFolder()}/guard.sock`;
  const server = createServer((client) => client.resume()).listen(path);
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const clock = new VirtualClock();
  const options = { clock, timeoutMs: 10_000, freeingMs: () => freeingMs(2048 * GiB) };
  const guard = await GuardClient.connect(path, options, { closed() {} });
  const beganMs = clock.now();
  const failedAfterMs = guard.kill().catch(() => clock.now() - beganMs);
  await clock.run(15 * 60_000);
  expect(await failedAfterMs).toBeGreaterThan(2048 * 100);
});

test.each([
  [[], 5000],
  [['cards'], 133_000],
])('with the PCI devices %j, QEMU gets %i ms to add 64 GiB', async (pci, ms) => {
  const timeouts = new Map();
  const execute = async (command, _, timeoutMs) => void timeouts.set(command, timeoutMs);
  const record = { machine: { cpus: 1, memoryBytes: GiB, settings: { pci } } };
  const size = new LiveSize({ qmp: () => ({ execute }), record: () => record, async save() {} });
  await size.grow({ cpus: 1, memoryBytes: 65 * GiB });
  expect(timeouts.get('device_add')).toBe(ms);
});
