// What the provider decides about a VM without a cluster: its plan, and its power state.

import { expect, it } from 'vitest';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import { Diagnostics } from '../../../src/terraform/diagnostics.ts';
import { plan } from '../../../src/terraform/life-cycle.ts';
import { powerOf } from '../../../src/terraform/resources/vm/definition.ts';
import { differenceOf } from '../../../src/terraform/resources/vm/difference.ts';
import { vmResource } from '../../../src/terraform/resources/vm/vm.ts';
import { unknownValue, type Values } from '../../../src/terraform/schema/values.ts';

const boot = { sizeBytes: 2 ** 20 };
const config = { name: 'web', memoryBytes: 2 ** 27, disks: { boot } };

function planned(wanted: Values, prior: Values | null) {
  const diagnostics = new Diagnostics(vmResource.attributes);
  const values = plan(vmResource, { ...config, ...wanted }, prior, diagnostics);
  return { values, summaries: diagnostics.list.map(({ summary }) => summary) };
}

const existing = (disks: Values): Values => planned({ disks }, null).values;

it('leaves to the cluster what it chooses, and keeps that afterwards', () => {
  expect(planned({}, null).values).toMatchObject({ cpuModel: unknownValue, priority: 'medium' });
  const prior = { ...existing({ boot }), cpuModel: 'host', priority: 'high' };
  expect(planned({}, prior).values).toMatchObject({ cpuModel: 'host', priority: 'medium' });
});

it('does not start a template', () => {
  expect(planned({ template: true }, null).values['power']).toBe('off');
});

it('does not require a scratch disk', () => {
  const { values } = planned({ disks: { boot, swap: { ...boot, scratch: true } } }, null);
  expect(values['disks']).toMatchObject({ boot: { required: true }, swap: { required: false } });
});

it('warns of a removed disk only if its data is deleted', () => {
  const prior = existing({ boot, data: boot, shared: { path: '/mnt/a.raw' } });
  expect(planned({}, prior).summaries).toEqual(['This plan destroys disk "data" of VM web']);
});

it('changes `unfenced` and `backup` of a disk in place', () => {
  const fenced = { path: '/dev/san/web' };
  const state = (disk: Values): Values => {
    const values = existing({ data: disk });
    return { ...values, disks: { data: { ...values['disks'].data, name: 'disk0' } } };
  };
  const change = (from: Values, to: Values) => {
    const [prior, disks] = [state(from), { data: to }];
    const { values, summaries } = planned({ disks }, prior);
    expect(summaries).toEqual([]);
    return differenceOf({ prior, planned: values, config: { ...config, disks } }).change?.disks;
  };
  const unfenced = { ...fenced, unfenced: true };
  expect(change(fenced, unfenced)).toEqual({ disk0: { unfenced: true } });
  expect(change(unfenced, fenced)).toEqual({ disk0: { unfenced: false } });
  expect(change(fenced, fenced)).toBeUndefined();
  const excluded = { ...fenced, backup: false };
  expect(change(fenced, excluded)).toEqual({ disk0: { backup: false } });
  expect(change(excluded, fenced)).toEqual({ disk0: { backup: true } });
});

it('refuses a plan that cannot tell which disks it destroys', () => {
  const { summaries } = planned({ disks: unknownValue }, existing({ boot }));
  expect(summaries).toEqual(['The disks of VM web are not known']);
});

it('never replaces a disk', () => {
  const prior = existing({ boot: { from: 'image:a' }, swap: boot });
  const disks = { boot: { from: 'image:b' }, swap: { ...boot, scratch: true } };
  expect(planned({ disks }, prior).summaries).toEqual([
    'A new `from` does not change VM web',
    'Disk "swap" of VM web cannot be changed',
  ]);
});

it('checks only the values that are known', () => {
  const open = {
    ...config,
    name: unknownValue,
    disks: unknownValue,
    nics: [{ vlan: unknownValue }],
  };
  expect(vmResource.problems(open)).toEqual([]);
  expect(vmResource.problems({ ...open, cpus: 0 })).toMatchObject([{ path: ['cpus'] }]);
});

it.each([
  ['off', { status: 'protected' }, 'running'],
  ['off', { status: 'protected', error: 'it has failed 3 times' }, 'off'],
  ['off', { status: 'unprotected' }, 'off'],
  ['off', { status: 'unknown' }, null],
  ['unknown', { status: 'unprotected' }, null],
  ['paused', { status: 'protected' }, 'running'],
])('takes a VM that is %s and %j for %s', (power, protection, expected) => {
  expect(powerOf({ power, protection } as VmReply)).toBe(expected);
});
