import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../test/support/virtual-ports.ts';
import { LeaseCell, leaseCellBytes } from '../lease-cell.ts';
import { CellGate } from './cell-gate.ts';

it('closes by the clock or by memory, without a message, and keeps requests in order', async () => {
  const clock = new VirtualClock();
  const memory = new ArrayBuffer(leaseCellBytes);
  const [cell, gate] = [new LeaseCell(memory), new CellGate(memory, clock)];
  const passed: number[] = [];
  const request = (number: number) => gate.pass(() => passed.push(number));
  expect(gate.isOpen()).toBe(false);
  cell.set(clock.now() + 100);
  request(1);
  await clock.run(100);
  request(2);
  expect(passed).toEqual([1]);
  cell.set(clock.now() + 100);
  request(3);
  cell.set(null);
  request(4);
  expect(passed).toEqual([1, 2, 3]);
});
