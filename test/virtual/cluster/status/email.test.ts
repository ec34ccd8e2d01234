// How many mails a cluster sends, and who sends them.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';

async function mailingCluster(hosts: number) {
  const cluster = new Cluster({ hosts });
  const machines = Array.from({ length: hosts }, (_, index) =>
    cluster.machine(`host-${index + 1}`),
  );
  const mails: { host: string; subject: string; text: string }[] = [];
  const cutOff = new Set<string>();
  for (const { virtual, name: host } of machines) {
    virtual.mailSender = {
      async send(_server, { subject, text }) {
        if (cutOff.has(host)) return { error: 'no route', isRetryable: true };
        mails.push({ host, subject, text });
        return { error: null, isRetryable: false };
      },
    };
  }
  await cluster.start();
  const { manager } = cluster.machine('host-1');
  const request = {
    name: 'ops',
    server: 'mail.invalid',
    from: 'a@mail.invalid',
    to: ['b@mail.invalid'],
  };
  await cluster.wait(manager.email.create(request));
  const master = cluster.machine(manager.hosts().find(({ state }) => state === 'master')!.name);
  const others = machines.filter((one) => one !== master);
  const report = ({ host, name }: typeof master, text: string) =>
    host!.addEvent({ at: Date.UTC(2040, 0), host: name, type: 'failover.started', text });
  return { cluster, master, others, mails, cutOff, report };
}

it('sends one mail for the loss of the master and 600 events, and the next 5 minutes later', async () => {
  const { cluster, master, others, mails, report } = await mailingCluster(4);
  master.crash();
  await cluster.run(5000);
  for (const one of others) for (let vm = 0; vm < 200; vm++) report(one, `VM ${vm} runs`);
  await cluster.until(() => mails.length > 0, 60_000);
  expect(mails[0]?.subject).toMatch(`] ${master.name} is down. No VM is down`);
  expect(mails[0]?.text).toMatch(/^WARNING: host-\d is down \(since.*Next step.*is marked failed/s);
  expect(mails[0]?.text).toContain('and 401 more of type failover.started');
  for (const one of others) report(one, 'late\nline');
  await cluster.run(290_000);
  expect(mails).toHaveLength(1);
  await cluster.run(20_000);
  expect(mails.slice(1)).toMatchObject([
    { subject: expect.stringContaining('late\\nline (and 2 more)') },
  ]);
});

it('goes around a master that cannot reach the server, which tries again', async () => {
  const { cluster, master, others, mails, cutOff, report } = await mailingCluster(3);
  cutOff.add(master.name);
  report(master, 'first');
  await cluster.run(31_000);
  expect(master.manager.email.list()).toMatchObject([{ queued: 1, lastError: 'no route' }]);
  report(others[0]!, 'second');
  await cluster.run(16_000);
  cutOff.clear();
  await cluster.run(15_000);
  expect(mails).toMatchObject([
    { host: others[0]?.name, subject: expect.stringMatching(/second$/) },
    { host: master.name, subject: expect.stringMatching(/first$/) },
  ]);
});
