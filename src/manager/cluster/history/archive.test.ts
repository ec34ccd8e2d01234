import { expect, it } from 'vitest';
import { hostId } from '../../../model/ids.ts';
import type { HistoryEvent } from '../../../model/monitoring/history.ts';
import { Jobs } from '../../../ports/jobs.ts';
import type { Log } from '../../../ports/log.ts';
import { Archive } from './archive.ts';
import { historyLimits } from './limits.ts';
import type { Found } from './messages.ts';
import { searchArchive } from './search.ts';
import { formatLines, parseLines } from './segment.ts';
import { formatCursor, merged, type Position, parseCursor } from './selection.ts';

const dayMs = 86_400_000;

function eventOf(host: string, sequence: number, at: number): HistoryEvent {
  return { at, host: hostId(host), type: 'vm.ready', text: 'größe\n', run: 'a1', sequence };
}

/** An archive of `h1` whose timers fire when the test flushes. */
async function opened(limits: object, files = new Map<string, string>()) {
  const state = { wallTime: 100 * dayMs, isFull: false, nowMs: 0, readMs: 0 };
  const timers = new Set<() => void>();
  const clock = {
    now: () => state.nowMs,
    wallTime: () => state.wallTime,
    defer: queueMicrotask,
    after(_delayMs: number, callback: () => void) {
      timers.add(callback);
      return { cancel: () => void timers.delete(callback) };
    },
  };
  const log = { warn() {}, info() {} } as unknown as Log;
  const options = { self: hostId('h1'), clock, log, limits: { ...historyLimits, ...limits } };
  const trimmed = new Set<string>();
  const audit = { keepMs: () => 365 * dayMs, onTrimmed: (kind: string) => void trimmed.add(kind) };
  const archive = new Archive({ ...options, audit, jobs: new Jobs({ clock, log }) });
  await archive.open({
    list: async () => [...files.keys()],
    async read(name) {
      state.nowMs += state.readMs;
      return files.get(name) ?? '';
    },
    remove: async (name) => void files.delete(name),
    async append(name, text) {
      if (state.isFull) throw new Error('full');
      files.set(name, (files.get(name) ?? '') + text);
    },
  });
  async function flush() {
    for (const callback of [...timers]) {
      timers.delete(callback);
      callback();
    }
    for (let turn = 0; turn < 5000; turn += 1) await Promise.resolve();
  }
  async function found(filter = {}) {
    const { events } = await searchArchive(archive, options, {
      order: 'asc',
      after: null,
      limit: 99,
      ...filter,
    });
    return events.map(({ host, sequence }) => `${host}/${sequence}`).join(' ');
  }
  return { archive, options, files, state, flush, found, trimmed };
}

it('reads the whole lines of a file that is cut anywhere, and those that a retry has appended', () => {
  const events = [1, 2, 3].map((sequence) => eventOf('h1', sequence, 5));
  const text = formatLines(events);
  for (let end = 0; end <= text.length; end += 1) {
    const whole = Math.floor((end + 1) / (text.length / 3));
    expect(parseLines(text.slice(0, end))).toEqual(events.slice(0, whole));
    expect(parseLines(`${text.slice(0, end)}\n${text}`)).toEqual(events);
  }
  expect(parseLines(text.replace('"at":5', '"at":6'))).toEqual(events.slice(1));
});

it('removes the oldest files beyond the size bounds, copies first, and all after 90 days', async () => {
  const limits = { segmentEvents: 1, minFileBytes: 1000, maxBytesOfHost: 3000, maxBytes: 5000 };
  const { archive, files, state, flush, found } = await opened(
    limits,
    new Map([['notes.txt', '']]),
  );
  for (const [index, host] of ['h1', 'h2'].entries()) {
    for (let n = 1; n <= 5; n += 1) archive.add(eventOf(host, n, (90 + 5 * index + n) * dayMs));
  }
  await flush();
  expect(await found()).toBe('h1/3 h1/4 h1/5 h2/4 h2/5');
  expect(await (await opened(limits, new Map(files))).found()).toBe('h1/3 h1/4 h1/5 h2/4 h2/5');
  state.wallTime += 89 * dayMs;
  state.nowMs += 89 * dayMs;
  archive.add(eventOf('h2', 6, state.wallTime));
  await flush();
  state.wallTime += 1.5 * dayMs;
  state.nowMs += 1.5 * dayMs;
  await flush();
  expect([...files.keys()]).toEqual(['notes.txt', 'h2.a1.6.log']);
});

it('ages files by the times of their events, but not by a jump of the clock', async () => {
  const files = new Map<string, string>();
  const write = (run: string, ...events: HistoryEvent[]) => {
    for (const event of events)
      files.set(`h1.${run}.${event.sequence}.log`, formatLines([{ ...event, run }]));
  };
  // A run that began 400 days behind, and one with an event on each fifth day.
  const step = { type: 'host.timeStepped', details: { byMs: 400 * dayMs, runs: [] } } as const;
  write('b', eventOf('h1', 1, -301 * dayMs), { ...eventOf('h1', 2, 99 * dayMs), ...step });
  write('a', ...Array.from({ length: 20 }, (_, n) => eventOf('h1', n + 1, (5 * n + 1) * dayMs)));
  const { state, flush } = await opened({}, files);
  expect(files.size).toBe(20);
  expect(files.has('h1.b.1.log')).toBe(true);
  state.wallTime += 400 * dayMs;
  await flush();
  expect(files.size).toBe(19);
});

it('drops the oldest events that it cannot write, and writes the rest later', async () => {
  const { archive, files, state, flush, found } = await opened({
    segmentEvents: 2,
    maxUnwrittenEvents: 2,
  });
  state.isFull = true;
  for (let n = 1; n <= 8; n += 1) {
    archive.add(eventOf('h1', n, state.wallTime));
    await flush();
  }
  expect(archive.problem).toMatch(/full/);
  expect(await found()).toBe('h1/5 h1/6 h1/7 h1/8');
  state.isFull = false;
  await flush();
  expect(archive.problem).toBeNull();
  expect([...files.keys()]).toEqual(['h1.a1.5.log', 'h1.a1.7.log']);
});

it.each(['asc', 'desc'] as const)('pages %s through all events on a slow device', async (order) => {
  const { archive, options, state, flush } = await opened({ segmentEvents: 3 });
  const events = ['h1', 'h2'].flatMap((host, index) =>
    Array.from({ length: 12 }, (_, n) =>
      eventOf(host, n + 1, 99 * dayMs + Math.floor(n / (2 + index))),
    ),
  );
  for (const event of events) archive.add(event);
  await flush();
  state.readMs = historyLimits.searchMs + 1;
  const pages: (readonly HistoryEvent[])[] = [];
  let after: Position | null = null;
  do {
    const found: Found = await searchArchive(archive, options, { order, after, limit: 99 });
    pages.push(found.events);
    after = found.end && parseCursor(formatCursor(found.end));
  } while (after !== null && pages.length < 50);
  expect(pages.length).toBeGreaterThan(2);
  expect(pages.flat()).toEqual(merged(events, order));
});

function recordOf(sequence: number, at: number, type = 'audit.change', user = 'ann'): HistoryEvent {
  return { ...eventOf('h1', sequence, at), type, audit: { user, userId: null } } as HistoryEvent;
}

it('keeps audit records of release 0.8.0 when other events crowd out their files', async () => {
  const at = 99 * dayMs;
  const old = [eventOf('h1', 1, at), recordOf(2, at), recordOf(3, at, 'audit.login', 'bob')];
  const files = new Map([['h1.a1.1.log', formatLines(old)]]);
  const limits = { segmentEvents: 3, minFileBytes: 1000, maxBytesOfHost: 1000 };
  const { archive, state, flush, found } = await opened(limits, files);
  for (let n = 4; n <= 12; n += 1) archive.add(n === 5 ? recordOf(n, at) : eventOf('h1', n, at));
  state.isFull = true;
  await flush();
  expect(files.has('h1.a1.1.log')).toBe(true);
  state.isFull = false;
  await flush();
  expect(files.has('h1.a1.1.log')).toBe(false);
  expect(await found()).toBe('h1/2 h1/3 h1/5 h1/10 h1/11 h1/12');
  expect(await (await opened(limits, files)).found({ users: ['ann'] })).toBe('h1/2 h1/5');
});

it('ages audit records only by the time that its daemons have run', async () => {
  const files = new Map<string, string>();
  // Each daemon runs for 100 days, with a clock that is years off.
  for (const [index, years] of [-30, 20, 40, 60].entries()) {
    const { archive, state, flush, found } = await opened({}, files);
    state.wallTime += years * 365 * dayMs;
    if (index === 0) archive.add(recordOf(1, state.wallTime));
    await flush();
    expect(await found({ users: ['ann'] })).toBe('h1/1');
    state.nowMs += 100 * dayMs;
    state.wallTime += 100 * dayMs;
    archive.add({ ...eventOf('h1', 1, state.wallTime), run: `b${index}` });
    await flush();
    expect(await found({ users: ['ann'] })).toBe(index < 3 ? 'h1/1' : '');
  }
});

it('lets a flood of failed logins displace only refusals, and reports that', async () => {
  const limits = { segmentEvents: 1, minFileBytes: 2 ** 23, maxBytesOfHost: 2 ** 23 };
  const { archive, state, flush, found, trimmed } = await opened(limits);
  archive.add(recordOf(1, state.wallTime));
  for (let n = 2; n <= 12; n += 1) {
    archive.add(recordOf(n, state.wallTime, 'audit.refused'));
    await flush();
  }
  await flush();
  expect(await found()).toBe('h1/1 h1/8 h1/9 h1/10 h1/11 h1/12');
  expect([...trimmed]).toEqual(['refusals']);
});

it('loses only a damaged record, and repeats a rescue that a crash has interrupted', async () => {
  const at = 99 * dayMs;
  const source = formatLines([1, 2, 3].map((sequence) => recordOf(sequence, at)));
  const files = new Map([
    ['h1.a1.1.log', source.replace('"sequence":2', '"sequence":7')],
    ['h1.a1.1.changes', source.slice(0, source.length / 2)],
  ]);
  const { flush, found } = await opened({ maxBytesOfHost: 0 }, files);
  await flush();
  expect([...files.keys()]).toEqual(['h1.a1.1.changes', 'h1.a1.1-1.changes']);
  expect(await found()).toBe('h1/1 h1/3');
});

it('keeps audit records in memory while the device is full', async () => {
  const { archive, state, flush, found } = await opened({
    segmentEvents: 2,
    maxUnwrittenEvents: 3,
  });
  state.isFull = true;
  archive.add(recordOf(1, state.wallTime));
  for (let n = 2; n <= 20; n += 1) archive.add(eventOf('h1', n, state.wallTime));
  await flush();
  expect(await found()).toBe('h1/1 h1/17 h1/18 h1/19 h1/20');
});
