// What the driver keeps of a guest's operating system for a later daemon, with an agent that does one thing at a time.

import { once } from 'node:events';
import { createServer } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { Stalls } from '../../../src/ports/hypervisor/stalls.ts';
import { GuestOs } from '../../../src/qemu/guest/guest-os.ts';
import { pendingOf, toLaunchChange } from '../../../src/qemu/migration/pending.ts';
import { log } from '../../support/guests.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';
import { tempFolder } from './support.ts';

async function bench() {
  const agentSocket = `${tempFolder()}/agent.sock`;
  const clock = new VirtualClock();
  const guest = { sticksIn: '', isStuck: false, reads: 5, got: [] as string[] };
  const server = createServer((client) => {
    client.on('error', () => {});
    client.on('data', (bytes) => {
      const { execute, arguments: args } = JSON.parse(bytes.toString().split('\n')[0]);
      if (!guest.isStuck) guest.got.push(execute);
      guest.isStuck ||= execute === guest.sticksIn;
      const value = execute === 'guest-fsfreeze-status' ? 'thawed' : (args?.id ?? 1);
      if (!guest.isStuck) client.write(`${JSON.stringify({ return: value })}\n`);
    });
  }).listen(agentSocket);
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  const execute = async (command) =>
    command === 'query-chardev'
      ? [{ label: 'agent', 'frontend-open': true }]
      : [{ stats: { rd_operations: guest.reads } }];
  /** A daemon that finds this launch record. */
  function daemon(record = {}) {
    const stalls = new Stalls(clock);
    const events: string[] = [];
    let isReleased = false;
    const os = new GuestOs({
      ...{ vm: 'web', files: { agentSocket }, clock, log, stalls, hasAgentPort: true },
      qmp: () => ({ execute }),
      state: () => 'running',
      record: () => record,
      isReleased: () => isReleased,
      save: async (change) => void Object.assign(record, change),
      saveInBackground: (change) => void Object.assign(record, change),
      emit: ({ type }) => type !== 'heartbeat' && events.push(type),
      onHeartbeat() {},
    });
    const end = () => {
      isReleased = true;
      os.stopListening();
    };
    onTestFinished(end);
    os.takeOver();
    os.agent.start();
    return { os, stalls, events, record, end, kinds: () => stalls.current.map(({ kind }) => kind) };
  }
  async function go(ms: number): Promise<void> {
    for (let gone = 0; gone < ms; gone += 1000) {
      for (let turns = 0; turns < 30; turns += 1) await turn();
      clock.advance(1000);
    }
  }
  return { guest, clock, daemon, go };
}

const requests = [
  ['freeze', 'guest-fsfreeze-freeze', (agent) => agent.freeze(10_000).then(() => agent.thaw())],
  ['command', 'guest-info', (agent) => agent.run('info', null)],
];

test.each(requests)(
  'a panic ends the stall of a %s, also after a move',
  async (kind, command, ask) => {
    const { guest, clock, daemon, go } = await bench();
    const first = daemon();
    guest.sticksIn = command;
    void ask(first.os.agent);
    await go(20_000);
    expect(first.kinds()).toEqual([kind]);
    await first.os.onPanic(true);
    await go(20_000);
    expect(first.kinds()).toEqual([]);
    first.end();
    const second = daemon(toLaunchChange(pendingOf(first.record, clock.now()), clock.now()));
    await go(20_000);
    expect(second.kinds()).toEqual([]);
  },
);

test.each(requests)(
  'a slow %s is a stall until the agent answers, also after a move',
  async (kind, command, ask) => {
    const { guest, clock, daemon, go } = await bench();
    const first = daemon();
    guest.sticksIn = command;
    void ask(first.os.agent);
    await go(70_000);
    const [{ untilMs }] = first.stalls.current;
    first.end();
    const second = daemon(toLaunchChange(pendingOf(first.record, clock.now()), clock.now()));
    await go(20_000);
    expect(second.stalls.current).toMatchObject([{ kind, untilMs }]);
    guest.isStuck = false;
    await go(30_000);
    expect([second.kinds(), pendingOf(second.record, 0)]).toEqual([[], {}]);
  },
);

test('a watchdog that expires after a long pause says nothing about the guest', async () => {
  const { daemon, go } = await bench();
  const { os, stalls, events, record } = daemon();
  const resume = stalls.begin('lease');
  await go(60_000);
  resume();
  os.onWatchdogExpired();
  expect([events.splice(0), record.isWatchdogOff]).toEqual([['faultsChanged'], true]);
  await go(130_000);
  os.onWatchdogExpired();
  expect(events).toEqual(['watchdog']);
  os.onReset();
  expect(pendingOf(record, 0)).toEqual({});
});

test('nor, for the next daemon, does one whose stall was found only afterwards', async () => {
  const { daemon } = await bench();
  const { os, events, record } = daemon();
  os.onWatchdogExpired();
  os.excuseWatchdog();
  expect([events, pendingOf(record, 0)]).toEqual([
    ['watchdog', 'faultsChanged'],
    { isWatchdogOff: true },
  ]);
});

test('nor does one that expires after a move from a host that had stalled the guest', async () => {
  const { daemon } = await bench();
  const { os, events, record } = daemon(toLaunchChange({ wasStalled: true }, 0));
  os.onWatchdogExpired();
  expect([events, pendingOf(record, 0)]).toEqual([['faultsChanged'], { isWatchdogOff: true }]);
});

test.each([
  [0, 'dumping'],
  [900, 'reset'],
])(
  'a later daemon believes in a panic only if the guest cannot have rebooted: %i reads',
  async (reads, event) => {
    const { guest, daemon } = await bench();
    const first = daemon();
    expect(await first.os.onPanic(true)).toBe(true);
    first.end();
    guest.reads += reads;
    const second = daemon(first.record);
    await second.os.checkPanic();
    expect(second.events).toEqual([event]);
  },
);

test('the agent is asked to shut down, which it does not answer', async () => {
  const { guest, daemon, go } = await bench();
  guest.sticksIn = 'guest-shutdown';
  const [isSent] = await Promise.all([daemon().os.agent.requestShutdown(), go(70_000)]);
  expect([isSent, guest.got.at(-1)]).toEqual([true, 'guest-shutdown']);
});
