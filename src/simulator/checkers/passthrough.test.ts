import { expect, it } from 'vitest';
import { Passthrough } from './passthrough.ts';

const card = { address: '0000:01:00.0' };

function watched(pci: string[] = []) {
  const machines = ['h1', 'h2'].map((name) => ({ name, guests: new Map() }));
  const record = { files: { 'vm.json': JSON.stringify({ pci }) } };
  const reports: string[] = [];
  const checker = new Passthrough({
    world: { machines },
    ledger: { namespace: () => record },
    report: (_, text) => reports.push(text),
  });
  const show = (host: number, guest) => {
    machines[host].guests.set(guest.vm, guest);
    checker.guestChanged(machines[host], guest);
  };
  return { reports, show };
}

function guestOf(name: string, device: object | null, endsAtDeadline = false) {
  const passed = { slots: [{ pool: 'gpu', device }], endsAtDeadline };
  return { vm: name, name, state: 'running', passed };
}

it('reports a device with two guests, and a guest without a required one', () => {
  const { reports, show } = watched(['gpu']);
  for (const guest of [guestOf('a', card), guestOf('b', card), guestOf('c', null)]) show(0, guest);
  expect(reports).toEqual([
    'a and b have 0000:01:00.0 of h1',
    'c runs on h1 without a device of gpu',
  ]);
});

it('reports a paused guest that reaches the outside, and its successor', () => {
  const { reports, show } = watched();
  show(0, { ...guestOf('a', card, true), state: 'paused' });
  show(1, guestOf('a', { ...card }, true));
  expect(reports).toEqual([
    'a is paused on h1, and its device is not',
    'a runs on h2, and has a device on h1',
  ]);
});
