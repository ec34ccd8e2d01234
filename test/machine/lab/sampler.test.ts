// The outside observer, on a `/proc` that was written down: what counts as a running guest, and what does not.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Sampler } from '../../../src/lab/observe/sampler.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'hf-proc-'));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

const vm = '0123456789abcdef0123456789abcdef';
const hosts = new Map([
  ['/lab/h1', 'h1'],
  ['/lab/h2', 'h2'],
]);

function shows(pid: number, args: readonly string[], state = 'S', flags = 0, pending = 0): void {
  const folder = join(root, String(pid));
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  writeFileSync(join(folder, 'cmdline'), args.join('\0'));
  // Name, state, parent, group, session, terminal, its group, flags; and so on.
  const mask = pending.toString(16).padStart(16, '0');
  writeFileSync(join(folder, 'status'), `Name:\tx\nSigPnd:\t${mask}\nShdPnd:\t${mask}\n`);
  writeFileSync(join(folder, 'stat'), `${pid} (a (b) c) ${state} 1 1 1 0 -1 ${flags} 0 0`);
}

const qemuIn = (folder: string) => [
  'qemu-system-x86_64',
  '-chardev',
  `path=${folder}/${vm}/qmp.sock`,
];
const qemu = qemuIn('/lab/h1/run');
const elsewhere = ['process-guest', '--qmp', `path=/lab/h2/run/${vm}/qmp.sock`];
const guard = ['/dist/qemu/guard', '--vm', vm, '--', ...qemu];

it('tells when a guest runs, stands still and is gone', () => {
  const sampler = new Sampler({ hosts, vms: [vm] }, root);
  const changes = (now: number) =>
    sampler.sample(now).changes.map(({ pid, host, state }) => `${pid} ${host} ${state}`);
  shows(7, guard);
  shows(8, guard);
  expect(changes(0)).toEqual([]);
  shows(8, qemu);
  expect(changes(10)).toEqual(['8 h1 running']);
  shows(8, qemu, 'T');
  expect(changes(20)).toEqual(['8 h1 paused']);
  expect(changes(30)).toEqual([]);
  rmSync(join(root, '8'), { recursive: true });
  expect(changes(40)).toEqual(['8 h1 gone']);
});

it('takes nobody for a guest that is elsewhere, or runs no machine', () => {
  const sampler = new Sampler({ hosts, vms: [vm] }, root);
  shows(7, qemuIn('/lab/h10/run'));
  shows(9, qemuIn('/another/lab/h1/run'));
  shows(8, ['tail', '-f', `/lab/h1/run/${vm}/serial.log`]);
  expect(sampler.sample(0)).toEqual({ changes: [], doubled: [] });
});

it('tells once that two run at once, whichever hosts they are on', () => {
  const sampler = new Sampler({ hosts, vms: [vm] }, root);
  shows(7, qemu);
  shows(8, elsewhere);
  expect(sampler.sample(0).doubled).toEqual([{ at: 0, vm, hosts: ['h1', 'h2'] }]);
  expect(sampler.sample(10).doubled).toEqual([]);
  shows(8, elsewhere, 'T');
  expect(sampler.sample(20).doubled).toEqual([]);
  shows(8, elsewhere);
  expect(sampler.sample(30).doubled).toHaveLength(1);
});

it('counts neither one that stands still nor one that the kernel is ending', () => {
  const sampler = new Sampler({ hosts, vms: [vm] }, root);
  shows(7, qemu, 'T');
  shows(8, elsewhere);
  shows(9, qemu, 'R', 0x4);
  shows(10, qemu, 'Z');
  expect(sampler.sample(0).doubled).toEqual([]);
});

it('takes one that stood still and is being killed for gone, not for going on', () => {
  const sampler = new Sampler({ hosts, vms: [vm] }, root);
  shows(7, qemu, 'T');
  shows(8, elsewhere);
  sampler.sample(0);
  shows(7, qemu, 'R', 0, 0x100);
  const { changes, doubled } = sampler.sample(10);
  expect({ states: changes.map(({ state }) => state), doubled }).toEqual({
    states: ['gone'],
    doubled: [],
  });
});

it.each([
  ['its host records the activation', 'launch.json', '{"epoch":2}'],
  ['it prints, whatever its host has recorded', 'serial.log', 'old output, and more'],
])('counts an incoming process as an instance only once %s', (_sign, file, content) => {
  const folder = join(root, 'h2');
  const run = join(folder, 'run', vm);
  mkdirSync(run, { recursive: true });
  writeFileSync(join(run, 'launch.json'), '{"epoch":1,"migration":"incoming"}');
  writeFileSync(join(run, 'serial.log'), 'old output');
  const sampler = new Sampler({ hosts: new Map([...hosts, [folder, 'h2']]), vms: [vm] }, root);
  shows(7, qemu);
  shows(8, [...qemuIn(join(folder, 'run')), '-S', '-incoming', 'unix:in.sock']);
  expect(sampler.sample(0).changes.map(({ pid }) => pid)).toEqual([7]);
  expect(sampler.sample(5000)).toEqual({ changes: [], doubled: [] });
  writeFileSync(join(run, file), content);
  expect(sampler.sample(5010)).toMatchObject({
    changes: [{ pid: 8, state: 'running', hasMigratedIn: true }],
    doubled: [{ hosts: ['h1', 'h2'] }],
  });
});
