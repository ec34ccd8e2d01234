// Makes the provider's API client from its settings, or else from the context or the login of the command line.

import { X509Certificate } from 'node:crypto';
import { type ApiClient, type ApiError, createClient } from '../../api/client/client.ts';
import { registerRemote } from '../../api/client/remote/transport.ts';
import type { ConnectionSettings } from '../../terraform/connection.ts';
import { AttributeError, codeOf } from '../../terraform/diagnostics.ts';
import { snakeCase } from '../../terraform/schema/attributes.ts';
import { urlOf } from '../access/login-commands.ts';
import { findContext } from '../shell/context.ts';
import type { Io } from '../shell/io.ts';
import { configFolder, isTokenText } from '../shell/login-file.ts';
import { learnRevocations } from '../shell/revocations.ts';

const ways = ['endpoints', 'socket', 'context'] as const;
const noAnswerHint =
  "Check the provider's `endpoints` and `ca_certificate`, `socket` or `context`.";
/** Terraform asks ten questions at once, of a host that may be busy with a failover. */
const questionTimeoutMs = 15_000;

export async function connect(settings: ConnectionSettings, env: Io['env']): Promise<ApiClient> {
  const [way, second] = ways.filter((key) => settings[key] !== undefined);
  if (second !== undefined) throw wrong(second, `cannot be given with \`${way}\``);
  for (const key of ['token', 'caCertificate'] as const) {
    if (way !== 'endpoints' && key in settings) throw wrong(key, 'needs `endpoints`');
  }
  try {
    const hosts =
      way === 'endpoints'
        ? await remotes(settings, env)
        : (await findContext(settings, env)).sockets;
    const client = createClient(hosts, { noAnswerHint, questionTimeoutMs });
    await client.hosts();
    return client;
  } catch (error) {
    if (way === undefined || error instanceof AttributeError) throw error;
    const { message, details } = error as ApiError;
    const isRefused = ['unauthenticated', 'forbidden'].includes(codeOf(error) ?? '');
    if (isRefused) throw wrong('token', `is refused: ${message}`);
    if (details?.kind === 'untrusted-certificate') {
      throw wrong('caCertificate', `must be the CA of the hosts: ${message}`);
    }
    throw wrong(way, `cannot be used: ${message}`);
  }
}

async function remotes(settings: ConnectionSettings, env: Io['env']): Promise<string[]> {
  const urls = (settings.endpoints ?? []).map(urlOf);
  if (urls.length === 0) throw wrong('endpoints', 'is empty.');
  const token = (settings.token ?? env['HOLDFAST_TOKEN'] ?? '').trim();
  if (!isTokenText(token)) {
    const problem = token === '' ? 'is missing, and so is HOLDFAST_TOKEN' : 'is not an API token';
    throw wrong('token', `${problem}. \`holdfast token create\` makes one.`);
  }
  const ca = settings.caCertificate === undefined ? null : pemOf(settings.caCertificate);
  await learnRevocations(configFolder(env), { urls, ca }, 'command');
  for (const url of urls) registerRemote(url, { ca, token });
  return urls;
}

function pemOf(text: string): string {
  try {
    return new X509Certificate(text).toString();
  } catch {
    throw wrong(
      'caCertificate',
      'is not a certificate: expected its text, as from file("ca.crt").',
    );
  }
}

const wrong = (key: keyof ConnectionSettings, text: string): AttributeError =>
  new AttributeError([key], `\`${snakeCase(key)}\` ${text}`);
