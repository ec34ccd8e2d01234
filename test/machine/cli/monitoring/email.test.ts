// `holdfast email`, with an SMTP server of the test's own on loopback.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { SMTPServer, type SMTPServerOptions } from 'smtp-server';
import { expect, it, onTestFinished } from 'vitest';
import { createMailSender } from '../../../../src/platform/net/mail-sender.ts';
import { createAuthority, createHostRequest, signHost } from '../../../../src/platform/net/pki.ts';
import { Cluster } from '../../../support/cluster.ts';
import { testFolder } from '../run-cli.ts';
import { served } from '../served-cluster.ts';

const authority = await createAuthority('mail');
const { key, request } = await createHostRequest('localhost');
const cert = await signHost(authority, request, 'localhost');
const ca = authority.certificate;
const login = { username: 'secret-user', password: 'secret pässword' };
const mail = { from: 'hf@mail.invalid', to: ['ops@mail.invalid'], subject: 'Hello', text: 'Text' };
const sender = createMailSender();

async function smtpServer(options: SMTPServerOptions = {}) {
  const mails: { to: string[]; isSecure: boolean; message: string }[] = [];
  const logins: unknown[] = [];
  const smtp = new SMTPServer({
    key,
    cert,
    authOptional: true,
    disableReverseLookup: true,
    closeTimeout: 1,
    onAuth({ username, password }, _session, done) {
      logins.push({ username, password });
      done(password === login.password ? null : new Error(`not ${password}`), { user: username });
    },
    // A recipient such as 451@mail.invalid is refused with that status.
    onRcptTo({ address }, _session, done) {
      const responseCode = Number.parseInt(address, 10);
      done(responseCode > 0 ? Object.assign(new Error('No'), { responseCode }) : null);
    },
    onData(stream, { envelope, secure }, done) {
      void text(stream).then((message) => {
        mails.push({
          to: envelope.rcptTo.map(({ address }) => address),
          isSecure: secure,
          message,
        });
        done();
      });
    },
    ...options,
  });
  smtp.on('error', () => {}); // a client that refuses the certificate
  await once(smtp.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => new Promise<void>((resolve) => smtp.close(resolve)));
  const { port } = smtp.server.address() as AddressInfo;
  return { mails, logins, server: { host: 'localhost', port, security: 'starttls', ca } as const };
}

it('creates, tests and removes a notification, and never shows its login', async () => {
  const cluster = new Cluster({ hosts: 3 });
  const machine = cluster.machine('host-1');
  machine.virtual.mailSender = sender;
  const { run, manager } = await served(cluster);
  // The server answers in real time.
  manager.email.test = (name) => machine.manager.email.test(name);
  const { mails, logins, server } = await smtpServer();
  const folder = testFolder();
  writeFileSync(join(folder, 'password'), `${login.password}\n`);
  writeFileSync(join(folder, 'ca'), ca);
  const create = `email create ops --server localhost:${server.port} --from ${mail.from} --to a@mail.invalid`;
  const user = `--user ${login.username} --password-file ${folder}/password`;
  for (const [wrong, error] of [
    ['--to b@mail.invalid\r\nBcc:c@mail.invalid', 'is not an e-mail address'],
    [`${user} --security none`, 'needs an encrypted connection'],
    [`--ca-file ${folder}/password`, 'PEM'],
    ['--events host.fialed', 'no event type'],
  ]) {
    expect((await run(`${create} ${wrong}`)).err).toContain(error);
  }
  const created = await run(`${create},b@mail.invalid ${user} --ca-file ${folder}/ca -o json`);
  expect(JSON.parse(created.out)).toMatchObject({ security: 'starttls', hasLogin: true });

  expect(await run('email test ops')).toMatchObject({ status: 0 });
  expect(logins).toEqual([login]);
  expect(mails).toMatchObject([{ to: ['a@mail.invalid', 'b@mail.invalid'], isSecure: true }]);
  const listed = await run('email list');
  expect(listed.out).toContain(`localhost:${server.port} (starttls)`);
  expect(JSON.stringify([created, listed, manager.events()])).not.toContain('secret');
  expect((await run('email remove ops')).status).toBe(0);
  expect((await run('email test ops')).err).toContain('no e-mail notification ops');
});

it.each(['starttls', 'tls'] as const)(
  'with %s, logs in only to a verified server',
  async (security) => {
    const { mails, logins, server } = await smtpServer({ secure: security === 'tls' });
    const untrusted = { host: server.host, port: server.port, security, login };
    expect((await sender.send(untrusted, mail)).error).toMatch(/certificate/);
    expect((await sender.send({ ...untrusted, ca, host: '127.0.0.1' }, mail)).error).toMatch(
      /altnames/,
    );
    expect(logins).toEqual([]);
    expect((await sender.send({ ...untrusted, ca }, mail)).error).toBeNull();
    expect(mails).toMatchObject([{ isSecure: true }]);
  },
);

it('sends in the clear only when told to', async () => {
  const { mails, logins, server } = await smtpServer({ disabledCommands: ['STARTTLS'] });
  expect((await sender.send({ ...server, login }, mail)).error).toMatch(/does not offer STARTTLS/);
  expect((await sender.send({ ...server, security: 'tls' }, mail)).error).toMatch(
    /does not begin with TLS/,
  );
  expect([...logins, ...mails]).toEqual([]);
  await sender.send({ ...server, security: 'none' }, mail);
  expect(mails).toMatchObject([{ isSecure: false }]);
});

it('lets no text add a header or end the message', async () => {
  const { mails, server } = await smtpServer();
  await sender.send(server, {
    ...mail,
    subject: 'a\r\nCc: c@mail.invalid',
    text: 'a\r\n.\r\nthe end',
  });
  expect(mails).toMatchObject([{ to: mail.to, message: expect.stringContaining('the end') }]);
  expect(mails[0]?.message).not.toMatch(/^Cc:/m);
});

it('tells temporary refusals from permanent ones', async () => {
  const { server } = await smtpServer();
  const sendTo = (...names: string[]) =>
    sender.send(server, { ...mail, to: names.map((name) => `${name}@mail.invalid`) });
  expect(await sendTo('451')).toEqual({ error: expect.stringContaining('451'), isRetryable: true });
  expect(await sendTo('550')).toEqual({
    error: expect.stringContaining('550'),
    isRetryable: false,
  });
  expect(await sendTo('ops', '550')).toEqual({
    error: 'the server refused 550@mail.invalid',
    isRetryable: false,
  });
  expect(await sender.send({ ...server, login: { ...login, password: 'secret' } }, mail)).toEqual({
    error: 'the server refused the login (status 535)',
    isRetryable: false,
  });
});

it.each(['onConnect', 'onMailFrom'])('gives up on a server that hangs in %s', async (step) => {
  const { server } = await smtpServer({ [step]: () => {} });
  expect(await createMailSender(400).send(server, mail)).toEqual({
    error: 'no response within 0.4 s',
    isRetryable: true,
  });
});
