import { beforeEach, expect, it } from 'vitest';
import { SilentLog } from '../../test/support/silent-log.ts';
import { VirtualClock } from '../../test/support/virtual-ports.ts';
import { Jobs } from '../ports/jobs.ts';
import { GuestHeartbeat } from './heartbeat.ts';

let clock: VirtualClock;
let said: string[];
let isRunning: boolean;
let heartbeat: GuestHeartbeat;

beforeEach(() => {
  clock = new VirtualClock();
  said = [];
  isRunning = true;
  heartbeat = new GuestHeartbeat({
    jobs: new Jobs({ clock, log: new SilentLog() }),
    silentAfterMs: 1000,
    isRunning: () => isRunning,
    stalledMs: () => 0,
    events: {
      responding: (afterSilence) => said.push(afterSilence ? 'heard again' : 'heard'),
      silent: () => said.push('silent'),
    },
  });
});

it('is ready from the first beat on, and says so once', () => {
  expect(heartbeat.isReady).toBe(false);
  for (let beats = 0; beats < 20; beats += 1) {
    heartbeat.beat();
    clock.advance(300);
  }
  expect(said).toEqual(['heard']);
  expect(heartbeat.isReady).toBe(true);
});

it('tells of a silence, and of its end', () => {
  heartbeat.beat();
  clock.advance(1500);
  expect([heartbeat.isReady, heartbeat.hasResponded]).toEqual([false, true]);
  heartbeat.beat();
  clock.advance(5000);
  expect(said).toEqual(['heard', 'silent', 'heard again', 'silent']);
});

it('does not take a pause for silence', () => {
  heartbeat.beat();
  isRunning = false;
  clock.advance(30_000);
  isRunning = true;
  heartbeat.resumed();
  clock.advance(900);
  expect(said).toEqual(['heard']);
  clock.advance(1200);
  expect(said).toEqual(['heard', 'silent']);
});

it('says nothing of a guest that never spoke, nor after its end', () => {
  clock.advance(10_000);
  heartbeat.beat();
  heartbeat.end();
  clock.advance(10_000);
  heartbeat.beat();
  expect(said).toEqual(['heard']);
});

it('counts the silence of a guest that an earlier daemon has heard, and takes it for ready when it is heard', () => {
  heartbeat.expect();
  expect(heartbeat.isReady).toBe(false);
  clock.advance(1500);
  expect(said).toEqual(['silent']);
  heartbeat.beat();
  expect([heartbeat.isReady, said]).toEqual([true, ['silent', 'heard again']]);
});

it('expects nothing of a guest that has reset itself until it is heard anew', () => {
  heartbeat.beat();
  heartbeat.agentStopped(); // what reports in the guest has ended; the guest has come up all the same
  expect([heartbeat.isReady, heartbeat.hasResponded]).toEqual([false, true]);
  heartbeat.reset();
  expect([heartbeat.isReady, heartbeat.hasResponded]).toEqual([false, false]);
  clock.advance(30_000);
  heartbeat.beat();
  clock.advance(1500);
  expect(said).toEqual(['heard', 'heard', 'silent']);
});

it('expects nothing of a guest that had become mute before the daemon was restarted, but knows that it came up', () => {
  heartbeat.expect();
  heartbeat.agentStopped();
  clock.advance(30_000);
  expect([heartbeat.hasResponded, said]).toEqual([true, []]);
});
