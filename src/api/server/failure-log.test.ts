import { expect, it, onTestFinished, vi } from 'vitest';
import { SilentLog } from '../../../test/support/silent-log.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { Log } from '../../ports/log.ts';
import { createApp } from './app.ts';

it('logs one line for all polls of a dead host, and a stack trace only for a bug', async () => {
  const warn = vi.fn<Log['warn']>();
  const app = createApp(Object.assign(new SilentLog(), { warn }));
  onTestFinished(() => app.close());
  let failure: Error = new HoldfastError('unreachable', 'h2 does not answer');
  app.get('/v1/tasks/:id', { schema: { summary: 'Get a task.' } }, () => Promise.reject(failure));
  for (let polls = 0; polls < 5; polls += 1) await app.inject('/v1/tasks/h2.1');
  failure = new TypeError('x is undefined');
  await app.inject('/v1/tasks/h2.1');
  expect(warn.mock.calls.map(([, fields]) => fields?.['detail'])).toEqual([
    'h2 does not answer',
    expect.stringContaining('\n    at '),
  ]);
});
