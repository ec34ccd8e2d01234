// `holdfast cluster rotate-ca`: the steps that replace the cluster's CA. All but `status` refuse a login, because a thief
// with the old key could be the server that answers.

import { type Command, Option } from '@commander-js/extra-typings';
import type { CaRotationReply } from '../../schema/cluster/certificate.ts';
import { fingerprintDigits } from '../access/login-commands.ts';
import { UsageError } from '../shell/failure.ts';
import { readInput } from '../shell/input.ts';
import type { Io } from '../shell/io.ts';
import { onlyHostClient, type Session } from '../shell/session.ts';
import { columns, pairs } from '../shell/tables.ts';
import { accumulated } from '../values/option-rules.ts';

const command = 'holdfast cluster rotate-ca';
const sampleFingerprint = '78fa7ee7cbb03b10d2847f0507834ebd06741b1741a9d0f83f6bc47b82ca6bac';

const stateTexts: Record<CaRotationReply['hosts'][number]['state'], string> = {
  unknown: 'does not answer',
  'other-ca': 'presents another CA: it or this host has missed a rotation',
  unconfirmed: 'is not enrolled',
  prepared: 'is enrolled, and accepts both CAs',
  switched: 'uses the new CA, and accepts both',
  done: 'accepts only this CA',
};

const localClient = (session: Session, step: string) =>
  onlyHostClient(session, `cluster rotate-ca ${step}`, 'Name the socket of one with --socket.');

const fileOption = (step: string) =>
  new Option('--file <file>', `what \`${step}\` has printed; - is standard input`).default('-');

async function readCarried(step: 'request' | 'sign', file: string): Promise<string> {
  const text = await readInput(step === 'request' ? 'The request' : 'The certificate', file);
  if (text.trim() !== '') return text;
  throw new UsageError(`The input is empty, so \`${step}\` has failed or was not run.`, '');
}

export function addRotateCa(cluster: Command, session: Session): void {
  const print = (reply: CaRotationReply, advice = ''): void =>
    session.print(reply, () => rotationText(session.io, reply) + (advice && `\n${advice}\n`));
  const group = cluster
    .command('rotate-ca')
    .description("Replace the cluster's CA while guests run")
    .note(
      'Run the steps as root on the hosts: `start` on one, then `request`, `sign` and `accept` to enrol each other host, then `finish`. Each step may be repeated.',
    )
    .examples(
      `${command} start`,
      `ssh h2 ${command} request | ${command} sign h2 |`,
      `    ssh h2 ${command} accept --fingerprint ${sampleFingerprint}`,
      `${command} finish`,
    );

  group
    .command('status')
    .description("Show the CA's fingerprint, and how far each host is")
    .examples(`${command} status`)
    .action(async () => print(await session.call('GET /v1/cluster/ca')));

  group
    .command('start')
    .description('Create the new CA on this host')
    .note(
      'The old CA key is not needed. An enrolled host admits no new host until the rotation has ended.',
    )
    .examples(`${command} start`)
    .action(async () => {
      const reply = await (await localClient(session, 'start')).call('POST /v1/cluster/ca/start');
      print(reply, 'Enrol each other host with `request`, `sign` and `accept`.');
    });

  addEnrolment(group, session);

  group
    .command('finish')
    .description('Make all hosts use the new CA, and refuse the old one')
    .option(
      '--without <hosts>',
      'hosts that need not confirm, separated by commas; they are cut off until you enrol them',
      accumulated((text) => text.split(',')),
    )
    .option(
      '--force',
      'also if such a host is connected, the new key is lost, or the cluster is busy',
    )
    .note('This cannot be undone. If it is interrupted, run it again on any enrolled host.')
    .examples(`${command} finish`, `${command} finish --without h3`)
    .action(async ({ without = [], force = false }) => {
      const client = await localClient(session, 'finish');
      const before = await client.call('GET /v1/cluster/ca');
      const work = client.call('POST /v1/cluster/ca/finish', { body: { without, force } });
      const advice =
        before.next === null
          ? `${before.host} had this CA already. To replace it, run \`${command} start\`.`
          : 'Give all clients the new CA, and renew your backups of the keys.';
      const reply = await session.during('Finishing the rotation', work);
      const remaining = `The new key may lack copies, and the cluster address its new certificate: ${reply.remaining}.\nCorrect that, and run \`${command} finish\` again.`;
      print(reply, reply.remaining === undefined ? advice : `${advice}\n${remaining}`);
    });

  group
    .command('cancel')
    .description('Make this host forget the new CA')
    .note('Run it on each enrolled host. It is refused once `finish` has switched the host.')
    .examples(`${command} cancel`)
    .action(async () =>
      print(await (await localClient(session, 'cancel')).call('POST /v1/cluster/ca/cancel')),
    );
}

function addEnrolment(group: Command, session: Session): void {
  group
    .command('request')
    .description('Create a new key on this host, and print the request to certify it')
    .examples(`${command} request`)
    .action(async () => {
      const client = await localClient(session, 'request');
      session.print(await client.call('POST /v1/cluster/ca/request'), (it) => `${it.request}\n`);
    });

  group
    .command('sign')
    .description("Certify a host's request with the new CA, and print the certificate")
    .argument('<host>', 'the host that the request comes from')
    .addOption(fileOption('request'))
    .note('Whoever has made the request becomes that host, so take it only from the host itself.')
    .examples(`${command} sign h2 --file h2.request`)
    .action(async (host, { file }) => {
      const client = await localClient(session, 'sign');
      const body = { host, request: await readCarried('request', file) };
      const reply = await client.call('POST /v1/cluster/ca/sign', { body });
      session.print(reply, () => `${reply.signed}\n`);
    });

  group
    .command('accept')
    .description('Trust the new CA on this host, and keep the certificate')
    .requiredOption('--fingerprint <sha256>', 'that of the new CA', fingerprintDigits)
    .addOption(fileOption('sign'))
    .examples(`${command} accept --file h2.signed --fingerprint ${sampleFingerprint}`)
    .action(async ({ fingerprint, file }) => {
      const client = await localClient(session, 'accept');
      const body = { fingerprint, signed: await readCarried('sign', file) };
      const reply = await client.call('POST /v1/cluster/ca/accept', { body });
      const state = reply.hosts.find(({ name }) => name === reply.host)?.state ?? 'unknown';
      session.print(reply, () => `${reply.host} ${stateTexts[state]}.\n`);
    });
}

function rotationText(io: Io, { fingerprint, next, hosts }: CaRotationReply): string {
  const facts: [string, string][] = [['CA', fingerprint]];
  if (next !== null)
    facts.push(['New CA', next.fingerprint], ['Signer', next.signer ?? 'none that answers']);
  const rows = hosts.map(({ name, state }) => [
    name,
    next === null && state === 'unconfirmed'
      ? 'is enrolled in a rotation, but this host is not'
      : stateTexts[state],
  ]);
  return `${pairs(io, facts)}\n${columns(io, ['HOST', 'STATE'], rows)}`;
}
