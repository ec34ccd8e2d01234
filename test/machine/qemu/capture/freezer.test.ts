// Freezing and thawing, with an agent that is nothing but the test's word, on virtual time.

import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Freezer } from '../../../../src/qemu/agent/freezer.ts';
import { whileFrozen } from '../../../../src/runner/snapshots/freeze.ts';
import { log } from '../../../support/guests.ts';
import { VirtualClock } from '../../../support/virtual-ports.ts';
import { tempFolder } from '../support.ts';

async function bench() {
  const path = join(tempFolder(), 'agent.sock');
  const clock = new VirtualClock();
  /** `isStuck`: it reads no more commands. */
  const guest = { isFrozen: false, isStuck: false, sticksInFreeze: false, refusesFreeze: false };
  const thaw = { isRefused: false, takesMs: 0, failures: [] as string[] };
  const host = { mayBeFrozen: false, isPolling: true, isGone: false, isPortOpen: true };
  function answer({ execute, arguments: args }): object | null {
    if (guest.isStuck) return null;
    if (execute === 'guest-sync') return { return: args.id };
    if (execute === 'guest-fsfreeze-status')
      return { return: guest.isFrozen ? 'frozen' : 'thawed' };
    const isFreeze = execute === 'guest-fsfreeze-freeze';
    if (isFreeze && guest.refusesFreeze) return { error: { desc: 'the hook\nhas failed' } };
    if (!isFreeze && thaw.isRefused) return { error: { desc: 'no' } };
    // The record comes first.
    expect(host.mayBeFrozen).toBe(true);
    const count = Number(isFreeze || guest.isFrozen);
    guest.isFrozen = isFreeze;
    guest.isStuck = isFreeze && guest.sticksInFreeze;
    return guest.isStuck ? null : { return: count };
  }
  const server = createServer((client) => {
    client.on('error', () => {}).write('{"return": 1}\nnoise\n');
    client.on('data', (bytes) => {
      const reply = answer(JSON.parse(bytes.toString()));
      if (reply === null) return;
      const send = () => client.write(`${JSON.stringify(reply)}\n`);
      if (thaw.takesMs > 0 && bytes.includes('thaw')) clock.after(thaw.takesMs, send);
      else send();
    });
  }).listen(path);
  await once(server, 'listening');
  const freezer = new Freezer({
    vm: 'web',
    path,
    clock,
    log,
    onAnswer() {},
    polling: {
      start: () => void (host.isPolling = true),
      stop: () => void (host.isPolling = false),
    },
    onThawFailed: (why) => void thaw.failures.push(why),
    isPortOpen: async () => host.isPortOpen,
    isGone: () => host.isGone,
    mayBeFrozen: () => host.mayBeFrozen,
    record: async (value) => void (host.mayBeFrozen = value),
  });
  onTestFinished(() => {
    host.isGone = true;
    freezer.disconnect();
    server.close();
  });
  /** Virtual time passes; what it sets off comes through real sockets. */
  async function go(ms: number): Promise<void> {
    for (let gone = 0; gone < ms; gone += 1000) {
      for (let turns = 0; turns < 30; turns += 1) await turn();
      clock.advance(1000);
    }
  }
  const isAsBefore = () => !guest.isFrozen && !host.mayBeFrozen && host.isPolling;
  return {
    guest,
    thaw,
    host,
    freezer: Object.assign(freezer, { run: vi.fn<() => never>() }),
    go,
    isAsBefore,
  };
}

test('thaws the guest after the work, also if that fails', async () => {
  const { guest, freezer, isAsBefore } = await bench();
  const done = await whileFrozen({ agent: freezer }, {}, async () => guest.isFrozen);
  expect(done).toEqual({ value: true, consistency: 'filesystem', consistencyNote: null });
  await expect(
    whileFrozen({ agent: freezer }, {}, () => Promise.reject(new Error('no'))),
  ).rejects.toThrow('no');
  expect(isAsBefore()).toBe(true);
});

test('thaws a guest whose work takes too long, and does not call that consistent', async () => {
  const { guest, freezer, go, isAsBefore } = await bench();
  const done = await whileFrozen({ agent: freezer }, {}, () =>
    go(13_000).then(() => guest.isFrozen),
  );
  expect(done).toMatchObject({ value: false, consistencyNote: 'the guest was thawed too early' });
  expect(isAsBefore()).toBe(true);
});

test('keeps asking an agent that has frozen the guest without an answer', async () => {
  const { guest, freezer, go, isAsBefore } = await bench();
  guest.sticksInFreeze = true;
  const [done] = await Promise.all([
    whileFrozen({ agent: freezer }, {}, async () => {}),
    go(60_000),
  ]);
  expect(done.consistencyNote).toBe('the guest agent does not answer');
  expect(freezer.mayBeFrozen).toBe(true);
  guest.isStuck = false;
  await go(10_000);
  expect(isAsBefore()).toBe(true);
});

test('thaws a guest that an earlier daemon has frozen, but not one that somebody else has', async () => {
  const { guest, host, freezer, go, isAsBefore } = await bench();
  guest.isFrozen = true;
  const done = await whileFrozen({ agent: freezer }, {}, async () => {});
  expect([done.consistency, guest.isFrozen]).toEqual(['crash', true]);
  host.mayBeFrozen = true;
  await Promise.all([freezer.thaw(), go(1000)]);
  expect(isAsBefore()).toBe(true);
});

test('says why the agent has refused', async () => {
  const { guest, freezer, isAsBefore } = await bench();
  guest.refusesFreeze = true;
  const { consistencyNote } = await whileFrozen({ agent: freezer }, {}, async () => {});
  expect(consistencyNote).toBe('the guest agent cannot freeze: the hook has failed');
  expect(isAsBefore()).toBe(true);
});

test('does not freeze a VM that has opted out', async () => {
  const { guest, freezer } = await bench();
  const done = await whileFrozen({ agent: freezer }, { freeze: false }, async () => guest.isFrozen);
  expect(done).toMatchObject({ value: false, consistency: 'crash' });
});

test('waits for the answer to a slow thaw, and calls that consistent', async () => {
  const { thaw, freezer, go, isAsBefore } = await bench();
  thaw.takesMs = 65_000;
  const done = whileFrozen({ agent: freezer }, {}, async () => {});
  await go(60_000);
  expect(freezer.mayBeFrozen).toBe(true);
  await go(20_000);
  expect((await done).consistency).toBe('filesystem');
  expect([isAsBefore(), thaw.failures]).toEqual([true, []]);
});

test('soon repeats a thaw that the agent has lost', async () => {
  const { guest, freezer, go, isAsBefore } = await bench();
  const done = whileFrozen({ agent: freezer }, {}, async () => void (guest.isStuck = true));
  await go(5000);
  guest.isStuck = false;
  await go(15_000);
  expect([isAsBefore(), (await done).consistency]).toEqual([true, 'filesystem']);
});

test('reports once that the agent keeps refusing the thaw', async () => {
  const { thaw, freezer, go } = await bench();
  thaw.isRefused = true;
  const { consistencyNote } = await whileFrozen({ agent: freezer }, {}, async () => {});
  await go(40_000);
  expect(consistencyNote).toBe('the guest agent has refused the thaw: no');
  expect(thaw.failures).toEqual([consistencyNote]);
  expect(freezer.mayBeFrozen).toBe(true);
});

test('takes a refused thaw for done if the guest is thawed all the same', async () => {
  const { guest, thaw, freezer, go, isAsBefore } = await bench();
  thaw.isRefused = true;
  await whileFrozen({ agent: freezer }, {}, async () => void (guest.isFrozen = false));
  await go(2000);
  expect([isAsBefore(), thaw.failures]).toEqual([true, []]);
});

test('soon reports an agent that has ended while the guest is frozen', async () => {
  const { guest, host, thaw, freezer, go } = await bench();
  void whileFrozen({ agent: freezer }, {}, async () => {
    guest.isStuck = true;
    host.isPortOpen = false;
  });
  await go(15_000);
  expect(thaw.failures).toEqual(['the guest agent has ended']);
});
