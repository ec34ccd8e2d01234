// What a daemon learns about the end of the one before it, and for how long it reports that.

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DaemonFaults } from '../../../src/daemon/upkeep/daemon-faults.ts';
import { openRunRecord } from '../../../src/daemon/upkeep/run-record.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import { hostId } from '../../../src/model/ids.ts';
import { timings } from '../../../src/model/limits.ts';
import { faultShownForMs, runRecordName } from '../../../src/model/monitoring/crashes.ts';
import { faultTexts } from '../../../src/model/monitoring/host-faults.ts';
import { bootId } from '../../../src/platform/linux/boot-id.ts';
import { wasKilledForMemory } from '../../../src/platform/linux/oom-kills.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';
import { temporaryFolder } from './fixture.ts';

/** Above the kernel's highest process id. */
const pid = 5_000_000;
const killed = (boot = bootId()) => `${JSON.stringify({ boot, pid, crashes: [] })}\n`;

async function runDirWith(files: Record<string, string> = {}) {
  const folder = await temporaryFolder();
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const log = new SilentLog();
  const open = (nowMs = 0) => openRunRecord(folder, nowMs, log);
  const crashes = async (nowMs = 0) => {
    const record = await open(nowMs);
    await record.close('again');
    return record.crashes.map(({ crash }) => crash);
  };
  return { folder, log, open, crashes };
}

it('takes a record without an end for a kill, unless the machine has booted since', async () => {
  const same = await runDirWith({ [runRecordName]: killed() });
  expect(await same.crashes()).toEqual([{ cause: 'signal', pid }]);
  const rebooted = await runDirWith({ [runRecordName]: killed('another') });
  expect(await rebooted.crashes()).toEqual([]);
});

it.each([
  [JSON.stringify({ pid, silentMs: 20_000 }), { cause: 'hung', pid, silentMs: 20_000 }],
  [JSON.stringify({ pid: pid + 1, silentMs: 20_000 }), { cause: 'signal', pid }],
  ['{"pid":', { cause: 'signal', pid }],
])('reads and removes the note %s of the keeper', async (hung, crash) => {
  const { folder, crashes } = await runDirWith({ [runRecordName]: killed(), hung });
  expect(await crashes()).toEqual([crash]);
  expect(existsSync(join(folder, 'hung'))).toBe(false);
});

it('finds the OOM killer in the log of the kernel', async () => {
  const kmsg = '3,912,5140900,-;Out of memory: Killed process 812 (node) total-vm:9000kB\n';
  const log = join((await runDirWith({ kmsg })).folder, 'kmsg');
  expect([812, 81].map((one) => wasKilledForMemory(one, log))).toEqual([true, false]);
  expect(wasKilledForMemory(812, `${log}-missing`)).toBe(false);
});

it('counts a bug during the start as a crash, and a refusal or a clean stop as none', async () => {
  const { open, crashes } = await runDirWith();
  await (await open()).close({ error: new HoldfastError('conflict', 'The port is in use') });
  expect(await crashes()).toEqual([]);
  await (await open()).close({ error: new TypeError('a bug\nwith more lines') });
  const place = expect.stringMatching(/^[^/]*run-record\.test\.ts(\?vitest=\d+)?:\d+:\d+/);
  expect(await crashes()).toEqual([
    { cause: 'error', pid: process.pid, message: 'TypeError: a bug', place },
  ]);
  await (await open()).close('stopped');
  expect(await crashes()).toEqual([]);
});

it('keeps a crash until a daemon has reported it, and then for an hour', async () => {
  const { open, crashes } = await runDirWith({ [runRecordName]: killed() });
  await crashes();
  const late = await open(2 * faultShownForMs);
  expect(late.crashes).toMatchObject([{ atMs: 0, isReported: false }]);
  await late.markReported();
  await late.close('again');
  const next = await open(1000);
  expect(next.crashes).toMatchObject([{ isReported: true }]);
  await next.close('again');
  expect(await crashes(faultShownForMs)).toEqual([]);
});

it('starts with any damaged record, and writes a good one', async () => {
  const first = (crashes: unknown) => JSON.stringify({ boot: bootId(), pid, crashes });
  const junk = [null, 1, { crash: null }, { atMs: 0, crash: { pid, cause: 'new' } }];
  const over = '\n{"isOver":true}';
  for (const text of [
    '',
    '{"boot',
    'null',
    '\0'.repeat(1e5),
    first(7) + over,
    first(junk) + over,
  ]) {
    const { folder, crashes } = await runDirWith({ [runRecordName]: text });
    expect(await crashes()).toEqual([]);
    expect(readFileSync(join(folder, runRecordName), 'utf8')).toContain(bootId());
  }
});

it('starts if it cannot write the record, and says so', async () => {
  const { folder, log, crashes } = await runDirWith();
  for (const name of [runRecordName, 'hung']) mkdirSync(join(folder, name));
  expect(await crashes()).toEqual([]);
  expect(log.find('warn', 'will not be reported')).not.toBeNull();
});

it('has the problem in the status for an hour', async () => {
  const clock = new VirtualClock();
  const record = await (await runDirWith({ [runRecordName]: killed() })).open(clock.now());
  await record.close('stopped');
  const faults = new DaemonFaults({ name: hostId('h1'), timings, clock, record });
  await clock.run(faultShownForMs - 1);
  expect(faultTexts('h1', faults.addTo(null) ?? {})).toMatchObject([
    { text: 'The daemon of h1 has crashed in the last hour: it was killed by a signal' },
  ]);
  await clock.run(1);
  expect(faults.addTo(null)).toBeNull();
});
