// The runbook for a second site, with two real clusters that share only an encrypted bucket with Object Lock.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { Outcomes, PromotionPlan } from '../../../src/schema/standby/promotion.ts';
import { RealCluster, until } from '../../e2e/support/real-cluster.ts';
import { call } from '../../machine/backup/fixture.ts';
import { cleanUp } from '../../support/clean-up.ts';
import { addCommand, withMinio } from './fixture.ts';
import { deleteEverything } from './minio.ts';

const newBucket = withMinio();
const host = 'host-1';

class Site extends RealCluster {
  id = '';

  type(command: string): Promise<string> {
    return this.ask(host, ...command.split(' '));
  }

  vm() {
    return this.api(host).vm('db');
  }

  get wrote(): number {
    return this.reports(host, this.id).wrote;
  }

  get hasGuest(): boolean {
    return this.guestOf(host, this.id) !== null;
  }

  async count(): Promise<void> {
    const goal = this.wrote + 5;
    await until('the guest counts', () => this.wrote >= goal);
  }

  /** Returns the number that the guest has found on its disk. */
  async promote(options = ''): Promise<number> {
    const before = this.said(host, this.id).length;
    const boot = () =>
      /read (\d+)[^]*verify (\w+)[^]*wrote /.exec(this.said(host, this.id).slice(before));
    const { vms }: Outcomes = JSON.parse(
      await this.type(`standby promote --all --output json${options}`),
    );
    expect(vms).toMatchObject([{ name: 'db', error: null }]);
    await until('the guest boots', () => boot() !== null);
    expect(boot()?.[2]).toBe('ok');
    await until('it is protected', async () => (await this.vm()).protection.status === 'protected');
    return Number(boot()?.[1]);
  }
}

async function twoSites(): Promise<[Site, Site]> {
  const { at } = await newBucket({ lockDays: 1 });
  const [first, second] = [new Site(), new Site()];
  for (const site of [first, second]) {
    cleanUp(() => site.end());
    await site.start(1);
    await site.ask(host, ...addCommand(at, site.folder), '--lock-days', '1');
  }
  await first.type('vm create db --memory 96MiB --disk 64MiB --policy single --boot counter');
  await first.type('vm start db');
  first.id = (await first.vm()).id;
  await first.count();
  await first.type('backup schedule set db --to offsite --calendar minutely --keep-last 3');
  await first.type('backup create db --to offsite');
  await second.type('standby add db --from offsite --rpo 2min');
  second.id = (await second.vm()).id;
  return [first, second];
}

async function switchOver(from: Site, to: Site): Promise<void> {
  await from.count();
  await expect(to.type('standby promote db')).rejects.toThrow('may be running in another cluster');
  await from.type('standby demote db');
  await expect(from.type('vm start db')).rejects.toThrow('is a standby VM');
  expect([from.hasGuest, to.hasGuest]).toEqual([false, false]);
  expect(await to.promote()).toBe(from.wrote);
}

test('a guest is switched over and back without loss, and survives the destruction of its cluster', async () => {
  const [first, second] = await twoSites();
  expect(await second.type('standby test --all')).toContain('passed');
  expect(await second.type('vm list')).not.toContain('test-db');
  await switchOver(first, second);
  await switchOver(second, first);

  const seen: { at: number; wrote: number }[] = [];
  await first.count();
  await until('the schedule makes a new recovery point', async () => {
    seen.push({ wrote: first.wrote, at: Date.now() });
    const { points } = await second.api(host).call('GET /v1/standbys/:vm', { vm: 'db' });
    return points.at(-1)!.createdAt > seen[0]!.at;
  });
  await first.end();
  const [plan]: [PromotionPlan] = JSON.parse(
    await second.type('standby promote db --dry-run --output json'),
  ).vms;
  const promised = seen.findLast(({ at }) => at < plan.createdAt!)!.wrote;
  expect(promised).toBeGreaterThan(second.wrote);
  expect(await second.promote(' --force')).toBeGreaterThanOrEqual(promised);
  expect(await second.type('backup schedule list')).toContain('minutely');
  await second.type('backup verify --from offsite');
});

test('a standby VM follows while one of its recovery points is served', async () => {
  const [first, second] = await twoSites();
  const api = second.api(host);
  async function nextPoint(): Promise<string> {
    await first.count();
    await first.type('backup create db --to offsite');
    await second.type('standby update db');
    return (await api.call('GET /v1/standbys/:vm', { vm: 'db' })).points.at(-1)!.backup;
  }
  const body = {
    socket: `${second.folder}/point.sock`,
    readOnly: true,
    snapshot: await nextPoint(),
  };
  const over = new AbortController();
  cleanUp(() => over.abort());
  await new Promise((onServing, onEnded) => {
    api
      .serveDisk({ vm: 'db', disk: 'disk0' }, body, { signal: over.signal, onServing })
      .then(onEnded, onEnded);
  });
  const read = (): Buffer => {
    const file = `${second.folder}/point.raw`;
    execFileSync('qemu-img', [
      'convert',
      '-f',
      'raw',
      `nbd+unix:///disk0?socket=${body.socket}`,
      file,
    ]);
    return readFileSync(file);
  };
  const before = read();
  expect(new Set([body.snapshot, await nextPoint(), await nextPoint()]).size).toBe(3);
  expect(read().equals(before)).toBe(true);
  over.abort();
  await switchOver(first, second);
});

test('a cluster that returns after a forced promotion keeps its diverged VM off, and takes it back', async () => {
  const [first, second] = await twoSites();
  await first.count();
  first.cutPower(host);
  await second.promote(' --force');
  await first.boot(host);
  await until(
    'HA gives the VM up',
    async () => (await first.vm()).protection.status === 'unprotected',
  );
  await expect(first.type('vm start db')).rejects.toThrow('has taken it over');
  expect(await first.type('vm why db')).toContain('standby demote db');
  expect(first.reports(host, first.id).boots).toBe(1);
  expect(await first.type('standby demote db')).toContain('never got');
  await switchOver(second, first);
});

test.each([{}, { lockDays: 1 }])(
  'one of eight clusters wins a handover in a bucket with %o',
  async (options) => {
    const { at, bucket } = await newBucket(options);
    await call(at, 'open', { create: true });
    const entry = {
      origin: 'a',
      number: 1,
      kind: 'promoted',
      cluster: 'c',
      at: 1,
      backup: null,
    } as const;
    const claim = (vm: string) => call(at, 'addHandover', { ...entry, vm });
    const winners = await Promise.all(Array.from({ length: 8 }, (_, index) => claim(`vm${index}`)));
    expect(new Set(winners.map(({ vm }) => vm)).size).toBe(1);
    if ('lockDays' in options) {
      // A backup would have locked it.
      await bucket.lock({ file: 'repository.json', id: null }, Date.now() + 3_600_000);
      await deleteEverything(bucket);
    }
    await call(at, 'prune', []);
    expect(await claim('late')).toEqual(winners[0]);
    expect(await call(at, 'handovers', null)).toEqual([winners[0]]);
  },
);
