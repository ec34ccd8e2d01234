import { describe, expect, test } from 'vitest';
import { protection, runningVm } from '../../../test/support/records.ts';
import type { ProtectionState } from '../../model/ha/protection.ts';
import { epoch, hostId, vmId } from '../../model/ids.ts';
import { haLimits } from '../limits.ts';
import { HungGuests } from './hung-guests.ts';

const v = vmId('v');
const hour = 3_600_000;

class Bench {
  nowMs = 0;
  row = runningVm(v, { ready: false, hung: true });
  state: ProtectionState | null = protection('v');
  isAccessible = true;
  readonly left: string[] = [];
  readonly machine = new HungGuests(
    {
      hung: () => (this.row.hung ? [{ host: hostId('h1'), row: this.row }] : []),
      state: () => this.state,
      isAccessible: () => this.isAccessible,
    },
    (_vm, text) => this.left.push(text),
  );

  /** How many orders there are after this time. */
  after(ms: number): number {
    this.nowMs += ms;
    return this.machine.advance(this.nowMs).length;
  }

  answer(isEnded: boolean): void {
    this.machine.answered(v, isEnded, this.nowMs);
  }

  /** The guest was ended and started again, and hangs again after this time. */
  again(ms: number): number {
    this.row = { ...this.row, epoch: epoch(this.row.epoch + 1) };
    return this.after(ms);
  }
}

describe('a guest that hangs', () => {
  test('is ended where it runs, at its epoch, by one order at a time', () => {
    const it = new Bench();
    expect(it.machine.advance(0)).toEqual([{ vm: v, name: 'v', host: 'h1', epoch: 1 }]);
    expect(it.after(60_000)).toBe(0);
    it.answer(false); // the host refused, or did not answer
    expect(it.after(haLimits.hungRetryMs - 1)).toBe(0);
    expect(it.machine.nextWakeMs()).toBe(it.nowMs + 1);
    expect(it.after(1)).toBe(1);
  });

  test('is left alone where it is not protected, or its rules say so, or it does not run', () => {
    const { row } = new Bench();
    for (const change of [
      { state: null },
      { state: protection('v', { protected: false }) },
      { state: protection('v', { whenHung: 'leave' }) },
      { row: { ...row, state: 'stopping' } },
      { row: { ...row, state: 'paused' } },
      { row: { ...row, hung: false } },
    ]) {
      const it = Object.assign(new Bench(), change);
      expect(it.after(1)).toBe(0);
    }
  });

  test('waits until its objects can be reached: it could not be started again', () => {
    const it = new Bench();
    it.isAccessible = false;
    expect(it.after(1)).toBe(0);
    it.isAccessible = true;
    expect(it.after(1)).toBe(1);
  });

  test('is restarted three times in an hour, then left alone, which is told once', () => {
    const it = new Bench();
    for (let times = 0; times < haLimits.hungRestarts; times += 1) {
      expect(it.again(600_000)).toBe(1);
      it.answer(true);
    }
    // Its host may still list the guest.
    expect([it.after(1), it.left]).toEqual([0, []]);
    expect(it.again(600_000)).toBe(0);
    expect(it.after(1000)).toBe(0);
    expect(it.left).toEqual([
      'VM v is hung and will not be restarted: it was restarted after 3 hangs within an hour',
    ]);
    const firstMs = 600_000;
    expect(it.machine.nextWakeMs()).toBe(firstMs + hour);
    expect(it.after(firstMs + hour - it.nowMs)).toBe(1);
  });

  test('what was refused does not count', () => {
    const it = new Bench();
    for (let times = 0; times < 2 * haLimits.hungRestarts; times += 1) {
      expect(it.again(60_000)).toBe(1);
      it.answer(false);
    }
    expect(it.left).toEqual([]);
  });
});
