// The parts of the demo that judge: what was seen of processes, what the guests reported, and what
// follows from both.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { makeFolder, removeFolder, writeContext } from '../../../src/cli/demo/folder.ts';
import { parseReports } from '../../../src/cli/demo/guest-reports.ts';
import type { Observation } from '../../../src/cli/demo/observer.ts';
import { cutPower } from '../../../src/cli/demo/power-cut.ts';
import {
  demoMarker,
  endDemoProcesses,
  processesBelow,
  processesOfDemo,
} from '../../../src/cli/demo/processes.ts';
import { faults, lostWrites, sinceKill, type VmResult } from '../../../src/cli/demo/result.ts';
import { firstAnswerAfterRestart, reportsOfAnswers } from '../../../src/cli/demo/service.ts';
import { stopDemo } from '../../../src/cli/demo/stop.ts';
import { readStat } from '../../../src/lab/infra/processes.ts';
import { patiently } from '../patience.ts';

let folder: string;
beforeEach(() => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), 'hf-parts-')));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

describe('guest reports', () => {
  it('takes whole lines only, with or without carriage returns and kernel noise', () => {
    const text =
      'noise\r\n[    1.0] x holdfast: read 7\r\nholdfast: verify ok 6\r\nholdfast: wrote 8\r\n' +
      'holdfast: wrote 9\nholdfast: wrote 10';
    expect(parseReports(text)).toEqual({ reads: [7], lastWrote: 9, damage: [] });
  });

  it('knows boots and damage', () => {
    const text =
      'holdfast: read 0\nholdfast: read 5\nholdfast: verify bad 4\nholdfast: error disk\n';
    expect(parseReports(text)).toEqual({
      reads: [0, 5],
      lastWrote: null,
      damage: ['verify bad 4'],
    });
  });
});

describe('answers of the service', () => {
  const answer = (boot, counterAtBoot, counter, intact = true) => ({
    boot,
    counterAtBoot,
    counter,
    intact,
  });

  it('end the outage only when they come from a new boot', () => {
    const old = [answer('a', 0, 7), answer('a', 0, 8)];
    expect(firstAnswerAfterRestart([])).toBeUndefined();
    expect(firstAnswerAfterRestart(old)).toBeUndefined();
    expect(firstAnswerAfterRestart([...old, answer('b', 8, 9), answer('b', 8, 10)]).counter).toBe(
      9,
    );
  });

  it('report the highest number of the last boot, in whatever order they arrive', () => {
    expect(reportsOfAnswers([])).toEqual({ reads: [], lastWrote: null, damage: [] });
    expect(reportsOfAnswers([answer('a', 0, 8), answer('a', 0, 7)]).lastWrote).toBe(8);
  });

  it('show a guest that has lost everything, and a damaged database', () => {
    expect(reportsOfAnswers([answer('a', 0, 8), answer('b', 0, 1, false)])).toEqual({
      reads: [0, 0],
      lastWrote: 1,
      damage: ['the database failed its check'],
    });
  });
});

describe('lost writes', () => {
  it.each([
    [41, 41, [], 0],
    [41, 42, [], 0], // written, but the report did not come out any more
    [41, 40, [], 1],
    [41, 0, [], 41],
    [41, 41, ['verify bad 3'], 1],
  ])('acknowledged %i, read %i, damage %j: %i', (acknowledged, read, damage, lost) => {
    expect(lostWrites(acknowledged, read, damage)).toBe(lost);
  });
});

describe('times since the kill', () => {
  const record = {
    vm: 'a',
    name: 'vm-1',
    from: 'host-1',
    to: 'host-2',
    recovery: {
      failedAtMs: 0,
      detectedAtMs: 2600.4,
      lockFreeAtMs: 4000,
      accessibleAtMs: null,
      placedAtMs: 4010,
      startedAtMs: 4200,
      guestReadyAtMs: 7100,
    },
  };
  const event = (type: string, at: number, vm = 'a') => ({
    at,
    host: 'host-2',
    type,
    vm,
    text: '',
  });

  it('are tied to the kill by an event of the same step', () => {
    // The last heartbeat was sent 300 ms before the kill.
    const events = [
      event('failover.detected', 500, 'b'),
      event('failover.detected', 10_000 + 2300.4),
    ];
    expect(sinceKill(record, events, 10_000)).toEqual({
      failedAtMs: 0,
      detectedAtMs: 2300,
      lockFreeAtMs: 3700,
      accessibleAtMs: null,
      placedAtMs: 3710,
      startedAtMs: 3900,
      guestReadyAtMs: 6800,
    });
  });

  it('ignore events from before the kill, and stay as they are without any', () => {
    const { detectedAtMs } = sinceKill(record, [event('failover.detected', 9000)], 10_000);
    expect(detectedAtMs).toBe(2600);
  });
});

describe('faults', () => {
  const vm: VmResult = {
    name: 'vm-1',
    from: 'host-1',
    to: 'host-2',
    lastAcknowledged: 9,
    firstReadAfter: 9,
    lost: 0,
    recovery: null,
  };
  const seen: Observation = { rateHz: 100, longestGapMs: 30, maxInstances: { a: 1 } };

  it('none where all is well', () => {
    expect(faults([vm, { ...vm, from: 'host-2' }], 'host-1', seen)).toEqual([]);
  });

  it.each<[string, Partial<VmResult>, Partial<Observation>, RegExp]>([
    ['not moved', { to: 'host-1' }, {}, /did not move/],
    ['moved without need', { from: 'host-3' }, {}, /had not failed/],
    ['lost', { lost: 2 }, {}, /lost 2 acknowledged/],
    ['twice', {}, { maxInstances: { a: 2 } }, /2 running instances/],
    ['never seen', {}, { maxInstances: { a: 0 } }, /0 running instances/],
    ['looked too seldom', {}, { rateHz: 39.9 }, /only 39.9 times a second/],
  ])('%s', (_what, change, observed, text) => {
    const found = faults([{ ...vm, ...change }], 'host-1', { ...seen, ...observed });
    expect(found).toHaveLength(1);
    expect(found[0]).toMatch(text);
  });
});

describe('processes', () => {
  const started: number[] = [];
  afterEach(() => {
    for (const pid of started.splice(0)) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // gone, as it should be
      }
    }
  });
  const sleeper = async (env: object, ...args: string[]): Promise<number> => {
    const code = 'setInterval(() => {}, 1000); process.stdout.write("x")';
    const child = spawn(process.execPath, ['-e', code, ...args], {
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    await once(child.stdout, 'data');
    started.push(child.pid as number);
    return child.pid as number;
  };
  const alive = (pid: number): boolean => !['Z', undefined].includes(readStat(pid)?.state);

  it("are the demo's by environment or command line, never by a similar folder", async () => {
    const marked = await sleeper({ [demoMarker]: folder });
    const named = await sleeper({}, `${folder}/host-1/config.yaml`);
    const similar = await sleeper({}, `${folder}0/host-1/config.yaml`);
    const other = await sleeper({}, `file=/srv/vms${folder}/web.qcow2`);
    expect(new Set(processesOfDemo(folder))).toEqual(new Set([marked, named]));
    await endDemoProcesses(folder);
    expect([marked, named, similar, other].map(alive)).toEqual([false, false, true, true]);
  });

  it('of a host end together when its power is cut', async () => {
    const daemon = await sleeper({}, `${join(folder, 'host-1')}/config.yaml`);
    const guest = await sleeper({}, `unix:${join(folder, 'host-1')}/run/a/qmp.sock`);
    const elsewhere = await sleeper({}, `${join(folder, 'host-10')}/config.yaml`);
    const reader = spawn('tail', ['-f', `${join(folder, 'host-1')}/daemon.log`, '/dev/null']);
    started.push(reader.pid as number);
    expect(cutPower(join(folder, 'host-1'), daemon).killed).toBe(2);
    await expect
      .poll(() => [daemon, guest, elsewhere].map(alive), patiently)
      .toEqual([false, false, true]);
    expect(processesBelow(join(folder, 'host-1'), null)).toEqual([]);
    expect(alive(reader.pid as number)).toBe(true);
  });

  it('and folder of a kept demo go with --stop, which takes nothing else', async () => {
    const demo = await makeFolder(join(folder, 'demo'));
    const context = await writeContext(demo, [join(demo, 'host-1/run/api.sock')]);
    const daemon = await sleeper({ [demoMarker]: demo });
    expect(await stopDemo(context)).toBe(demo);
    expect(alive(daemon)).toBe(false);
    expect(existsSync(demo)).toBe(false);

    const forged = join(folder, 'context.yaml');
    writeFileSync(forged, `sockets: [a]\ndemo: ${folder}\n`);
    await expect(stopDemo(forged)).rejects.toThrow(/not a demo directory/);
    writeFileSync(forged, 'sockets: [a]\n');
    await expect(stopDemo(forged)).rejects.toThrow(/not the context of a demo/);
    writeFileSync(forged, 'sockets: [a]\ndemo: /tmp\n');
    await expect(stopDemo(forged)).rejects.toThrow(/is not in the demo's folder/);
  });

  it('a folder in use, or with too long a path, is refused', async () => {
    writeFileSync(join(folder, 'mine'), '');
    await expect(makeFolder(folder)).rejects.toThrow(/is not empty/);
    await expect(makeFolder(join(folder, 'x'.repeat(50)))).rejects.toThrow(/must not exceed/);
    await expect(removeFolder(folder)).rejects.toThrow(/not a demo directory/);
  });
});
