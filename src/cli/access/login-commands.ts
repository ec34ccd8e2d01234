// `holdfast login` and `holdfast logout`. No password or token is sent before the host's certificate is trusted.

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { isIPv6 } from 'node:net';
import { Command, InvalidArgumentError } from '@commander-js/extra-typings';
import { ApiError, createClient } from '../../api/client/client.ts';
import { presentedChain } from '../../api/client/remote/certificate.ts';
import { registerRemote } from '../../api/client/remote/transport.ts';
import { utcText } from '../../model/calendar/local-time.ts';
import { parseRevocations } from '../../model/revocation.ts';
import { defaultHttpsPort } from '../../model/settings/access.ts';
import { rolesText } from '../../model/text/roles-text.ts';
import { confirm, isInteractive } from '../shell/confirm.ts';
import { describeError, Interrupted, UsageError } from '../shell/failure.ts';
import { readInput } from '../shell/input.ts';
import type { Io } from '../shell/io.ts';
import { configFolder, isTokenText, loadLogin, loginPath, saveLogin } from '../shell/login-file.ts';
import { learnRevocations } from '../shell/revocations.ts';
import type { Session } from '../shell/session.ts';
import { changeText } from '../tables/pending.ts';
import { ask, passwordFileOption, readPassword } from './prompts.ts';
import { codeOption, logInAtProvider, logInByPassword } from './sign-in.ts';

const statusCommand = '`holdfast cluster remote-access status`';

export function loginCommand(session: Session) {
  return new Command('login')
    .description('Log in to a cluster over HTTPS, so that later commands go there')
    .argument('<urls...>', 'one or more hosts of the cluster; commands use the first that answers')
    .option('--user <user>', 'your user name, local or in the LDAP directory (default: ask)')
    .addOption(passwordFileOption())
    .addOption(codeOption())
    .option('--sso', 'sign in at the identity provider, in any browser')
    .conflicts('user', 'passwordFile', 'code', 'tokenFile')
    .option('--token-file <file>', 'use the API token in this file, or in standard input with -')
    .conflicts('user', 'passwordFile', 'code')
    .option(
      '--fingerprint <sha256>',
      'trust the CA with this fingerprint (default: ask)',
      fingerprintDigits,
    )
    .option(
      '--revoked <list>',
      'refuse these certificates, besides those that the hosts name',
      revocationText,
    )
    .note(
      `${statusCommand} on a host prints the URL and the fingerprint. The token is kept in ~/.config/holdfast/login.json. --socket and --context take precedence over it.`,
    )
    .examples('holdfast login https://h1.example.com:7443 --user alice', 'holdfast login h1 --sso')
    .action(async (hosts, options) => {
      const { io } = session;
      const urls = hosts.map(urlOf);
      const ca = await trustedCa(io, urls, options.fingerprint);
      await learnRevocations(configFolder(io.env), { urls, ca, revoked: options.revoked }, 'login');
      const clientWith = (token: string | null) => {
        for (const url of urls) registerRemote(url, { ca, token });
        return createClient(urls, { noAnswerHint: '' });
      };
      const logIn = async (): Promise<string> => {
        if (options.sso) return (await logInAtProvider(io, clientWith(null))).token;
        const user = options.user ?? (await askUser(io));
        const password = await readPassword(io, 'Password', options.passwordFile);
        const body = { user, password, ...(options.code !== undefined && { code: options.code }) };
        return (await logInByPassword(io, clientWith(null), urls[0] ?? '', body)).token;
      };
      const { tokenFile } = options;
      const token = await (tokenFile === undefined ? logIn() : readToken(tokenFile));
      const own = await clientWith(token).call('GET /v1/session');
      await saveLogin(io.env, { urls, ca, token });
      const text = `Logged in as ${own.user} (${rolesText(own)}) until ${utcText(own.expiresAt)}.\n`;
      session.print({ ...own, urls }, () => text);
      if (io.env['HOLDFAST_CONTEXT']) {
        io.err('warning: HOLDFAST_CONTEXT is set. Commands use the login only if you unset it.\n');
      }
    });
}

export function logoutCommand(session: Session) {
  return new Command('logout')
    .description('End the login, and delete its token from this machine')
    .note('An API token stays valid until `holdfast token revoke`.')
    .examples('holdfast logout')
    .action(async () => {
      const { io } = session;
      if (!existsSync(loginPath(io.env))) {
        return session.print({ revoked: false }, () => 'You are not logged in.\n');
      }
      const revoked = await revokeLogin(io).catch((error: unknown) => {
        const { code, message } = describeError(error);
        if (code !== 'unauthenticated') io.err(`warning: The token was not revoked: ${message}\n`);
        return null;
      });
      await rm(loginPath(io.env), { force: true });
      session.print({ revoked: revoked !== null }, () =>
        changeText(io, 'Logged out.', revoked ?? { pendingOn: [] }),
      );
    });
}

async function revokeLogin(io: Io) {
  const login = await loadLogin(io.env);
  const client = createClient(login?.urls ?? []);
  return (await client.call('GET /v1/session')).kind === 'login'
    ? client.call('DELETE /v1/session')
    : null;
}

/** Without `https://`, the default port is Holdfast's. */
export function urlOf(text: string): string {
  const hasScheme = text.includes('://');
  const host = isIPv6(text) ? `[${text}]` : text;
  const port = /:\d+$/.test(host) ? '' : `:${defaultHttpsPort}`;
  const full = hasScheme ? text : `https://${host}${port}`;
  const url = URL.canParse(full) ? new URL(full) : null;
  if (url?.protocol === 'https:' && url.href === `${url.origin}/`) return url.origin;
  // The text is not quoted: it may contain a password.
  throw new UsageError(`Expected a URL such as https://h1:${defaultHttpsPort}, and nothing more.`);
}

function revocationText(text: string): string {
  if (parseRevocations(text) !== null) return text;
  throw new InvalidArgumentError(`Expected the list that ${statusCommand} prints.`);
}

export function fingerprintDigits(text: string): string {
  const digits = text.replace(/^sha256[:=]/i, '').replaceAll(':', '');
  if (/^[0-9a-f]{64}$/i.test(digits)) return digits.toUpperCase();
  throw new InvalidArgumentError('Expected 64 hexadecimal digits, with or without colons.');
}

/** Returns the certificate to pin, or null if the system's trust store accepts the host. */
async function trustedCa(io: Io, urls: readonly string[], wanted?: string): Promise<string | null> {
  const [url = '', ...others] = urls;
  const presented = await presentedChain(url).catch((error: unknown) => {
    if (others.length === 0) throw error;
    return null;
  });
  if (presented === null) return trustedCa(io, others, wanted);
  const { chain, isTrusted } = presented;
  if (wanted === undefined && isTrusted) return null;
  const pinned = chain.find(({ fingerprint256 }) => fingerprintDigits(fingerprint256) === wanted);
  if (pinned !== undefined) return pinned.toString();
  const root = chain.at(-1);
  const found = `The CA of ${url} has the fingerprint ${root?.fingerprint256}`;
  if (wanted !== undefined || root === undefined) {
    const hint = `Nothing was sent. Check the URL, and the fingerprint with ${statusCommand} on a host.`;
    throw new ApiError({
      code: 'unauthenticated',
      message: `${found}, not the one given.`,
      todo: hint,
    });
  }
  if (!root.verify(root.publicKey))
    throw new UsageError(
      `This machine does not trust the certificate of ${url}: it is for another name, has expired, or comes from an unknown CA.`,
      'Use the name in the certificate. If the CA is your own, install it on this machine, or name its file in SSL_CERT_FILE.',
    );
  const check = `Compare it with ${statusCommand} on a host`;
  if (!isInteractive(io)) throw new UsageError(`${found}.`, `${check}, and give --fingerprint.`);
  if (await confirm(io, `${found}.\n${check}. Is it the same?`)) return root.toString();
  throw new Interrupted('You were not logged in.');
}

function askUser(io: Io): Promise<string> {
  if (isInteractive(io)) return ask(io, 'User');
  throw new UsageError(
    'There is no terminal to ask for the user.',
    'Give --user, --sso or --token-file.',
  );
}

async function readToken(file: string): Promise<string> {
  const token = (await readInput('The token file', file)).trim();
  if (isTokenText(token)) return token;
  throw new UsageError(`${file} has no API token.`, 'Create one with `holdfast token create`.');
}
