import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import {
  aboutVm,
  asHoldfastError,
  DiskError,
  errorData,
  errorFrom,
  HoldfastError,
  reworded,
  withHint,
} from './errors.ts';
import { action, advise } from './facts/action.ts';
import { vmSubject } from './facts/subject.ts';

it('reports an unknown exception as internal, without advice about devices', () => {
  const error = asHoldfastError(new TypeError('x is undefined'));
  expect(error).toMatchObject({ code: 'internal', message: 'x is undefined' });
  expect(error.hint).not.toMatch(/device/);
  expect(asHoldfastError('a string').code).toBe('internal');
});

it('reports errors of a device or a file as disk errors', () => {
  expect(asHoldfastError(new DiskError('failed', 'EIO')).code).toBe('disk-error');
  let thrown: unknown;
  try {
    readFileSync(`${import.meta.filename}/below-a-file`);
  } catch (error) {
    thrown = error;
  }
  expect(asHoldfastError(thrown).code).toBe('disk-error');
});

it('keeps the code of a HoldfastError, and takes the code that the caller names for others', () => {
  const known = new HoldfastError('fenced', 'epoch 3');
  expect(asHoldfastError(known, 'guest-failed')).toBe(known);
  expect(asHoldfastError(new Error('x'), 'guest-failed').code).toBe('guest-failed');
});

const stop = action('POST /v1/vms/:vm/stop', { vm: 'web' });
const data = {
  subjects: [vmSubject({ vm: '1', name: 'db' })],
  details: { kind: 'missing-bridge' },
} as const;
const rich = new HoldfastError('conflict', aboutVm('web', 'it is full', 'Whatever about web'), {
  hint: advise`Run ${stop}.`,
  ...data,
});

it('keeps its data through JSON and through rewording, whatever its words', () => {
  const sent = errorFrom(JSON.parse(JSON.stringify(errorData(rich))));
  expect(reworded(sent, (why) => `h2: ${why}`)).toMatchObject({
    message: 'h2: Whatever about web: it is full',
    reason: 'h2: it is full',
    hint: 'Run `holdfast vm stop web`.',
    actions: [stop],
    ...data,
  });
});

it('loses the actions of a hint with that hint', () => {
  expect(withHint(rich, 'Wait.')).toMatchObject({ hint: 'Wait.', actions: [], ...data });
});

it("has the actions of its code's hint, unless another hint was sent", () => {
  const sent = { code: 'unknown-vm', message: 'There is no VM web' };
  expect(errorFrom(sent).actions).toEqual([action('GET /v1/vms')]);
  expect(errorFrom({ ...sent, todo: 'Wait.' }).actions).toEqual([]);
});
