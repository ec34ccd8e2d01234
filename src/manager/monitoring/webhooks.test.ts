import { expect, it } from 'vitest';
import { memorySettings } from '../../../test/support/memory-settings.ts';
import { SilentLog } from '../../../test/support/silent-log.ts';
import { hostId } from '../../model/ids.ts';
import { maxReceivers } from '../../model/monitoring/webhook.ts';
import type { Clock } from '../../ports/clock.ts';
import { Jobs } from '../../ports/jobs.ts';
import { createEventLog } from '../context/event-log.ts';
import type { HostContext } from '../context/host.ts';
import { maxQueuedEvents, retryDelaysMs, Webhooks } from './webhooks.ts';

const url = 'https://user:pass@receiver.invalid:8443/secret-path';

function fixture() {
  const timers = new Set<() => void>();
  const delays: number[] = [];
  const clock: Clock = {
    now: () => 0,
    wallTime: () => 1000,
    defer: (callback) => callback(),
    after(delayMs, callback) {
      delays.push(delayMs);
      timers.add(callback);
      return { cancel: () => void timers.delete(callback) };
    },
  };
  const log = new SilentLog();
  const jobs = new Jobs({ clock, log });
  const events = createEventLog(hostId('h1'), clock, log, jobs);
  const receiver = { status: 200, posts: [] as { id: string; text: string }[] };
  const webhooks = new Webhooks({
    self: hostId('h1'),
    cluster: 'test',
    jobs,
    clock,
    log,
    events,
    // The real settings notify in a later turn, and a webhook must work before that.
    settings: { ...memorySettings(), onChange: () => () => {} },
    webhookSender: {
      async post(_url: string, json: string) {
        receiver.posts.push(JSON.parse(json));
        return receiver.status;
      },
    },
  } as unknown as HostContext);
  /** Lets the pending posts end, after firing the retry timers. */
  async function tick(): Promise<void> {
    for (const callback of [...timers]) if (timers.delete(callback)) callback();
    await new Promise((resolve) => setImmediate(resolve));
  }
  const texts = () => receiver.posts.map(({ text }) => text);
  return { webhooks, events, receiver, delays, log, tick, texts };
}

it('posts the selected events in order, and repeats one with the same id', async () => {
  const { webhooks, events, receiver, tick, texts } = fixture();
  await webhooks.create({ name: 'chat', url, events: ['host.failed', 'failover.*'] });
  receiver.status = 503;
  events.emit('host.failed', 'a');
  events.emit('host.up', 'not selected');
  events.emit('failover.started', 'b');
  await tick();
  expect(webhooks.list()).toMatchObject([{ queued: 2, lastError: 'HTTP status 503' }]);
  receiver.status = 204;
  await tick();
  expect(texts()).toEqual(['a', 'a', 'b']);
  expect(new Set(receiver.posts.map(({ id }) => id)).size).toBe(2);
  expect(receiver.posts[0]).toMatchObject({ cluster: 'test', host: 'h1', type: 'host.failed' });
  expect(webhooks.list()).toMatchObject([
    { origin: 'https://receiver.invalid:8443', queued: 0, delivered: 2, lastError: null },
  ]);
});

it('gives an event up after its attempts, and at once if the receiver refuses it', async () => {
  const { webhooks, events, receiver, delays, log, tick, texts } = fixture();
  await webhooks.create({ name: 'chat', url, events: ['host.*'] });
  receiver.status = 429;
  events.emit('host.failed', 'a');
  for (let round = 0; round < 2 * retryDelaysMs.length; round++) await tick();
  expect(delays).toEqual(retryDelaysMs);
  receiver.status = 404;
  events.emit('host.failed', 'b');
  await tick();
  await tick();
  expect(texts()).toEqual([...retryDelaysMs.map(() => 'a'), 'a', 'b']);
  expect(webhooks.list()).toMatchObject([{ queued: 0, failed: 2 }]);
  expect(JSON.stringify([log.lines, events.all()])).not.toContain('secret-path');
});

it('drops the oldest events of a full queue', async () => {
  const { webhooks, events, tick, texts } = fixture();
  await webhooks.create({ name: 'chat', url, events: ['host.failed'] });
  for (let index = 0; index < maxQueuedEvents + 5; index++) events.emit('host.failed', `${index}`);
  await tick();
  expect(texts().slice(0, 3)).toEqual(['0', '6', '7']);
  expect(webhooks.list()).toMatchObject([{ delivered: maxQueuedEvents, dropped: 5 }]);
});

it('posts nothing more to a webhook that was removed', async () => {
  const { webhooks, events, receiver, tick, texts } = fixture();
  await webhooks.create({ name: 'chat', url, events: ['host.failed'] });
  receiver.status = 500;
  events.emit('host.failed', 'a');
  await tick();
  await webhooks.remove('chat');
  events.emit('host.failed', 'b');
  await tick();
  expect(texts()).toEqual(['a']);
});

it('refuses too many webhooks', async () => {
  const { webhooks } = fixture();
  const create = (name: string) => webhooks.create({ name, url, events: ['*'] });
  for (let index = 0; index < maxReceivers; index++) await create(`w${index}`);
  await expect(create('more')).rejects.toThrow(/at most/);
});
