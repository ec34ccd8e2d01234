// The steps of a login at a terminal: codes of a second factor, its enrolment, and the device flow of single sign-on.

import { setTimeout as sleep } from 'node:timers/promises';
import { Option } from '@commander-js/extra-typings';
import { ApiError, type createClient } from '../../api/client/client.ts';
import { printable } from '../../model/text/printable.ts';
import type { IssuedTokenReply } from '../../schema/access/access.ts';
import { isInteractive } from '../shell/confirm.ts';
import { describeError, UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import { ask } from './prompts.ts';

type Client = ReturnType<typeof createClient>;

interface Credentials {
  readonly user: string;
  readonly password: string;
  readonly code?: string;
}

const enrolmentAttempts = 3;
/** RFC 8628, section 3.5. */
const slowDownMs = 5000;

export function codeOption() {
  return new Option(
    '--code <code>',
    'a code of your second factor, or a recovery code (default: ask)',
  );
}

export function askCode(io: Io): Promise<string> {
  if (isInteractive(io)) return ask(io, 'Code or recovery code');
  throw new UsageError(
    'There is no terminal to ask for the code of your second factor.',
    'Give --code.',
  );
}

export async function logInByPassword(
  io: Io,
  client: Client,
  url: string,
  body: Credentials,
): Promise<IssuedTokenReply> {
  try {
    return await client.call('POST /v1/session', { body });
  } catch (error) {
    const { code } = describeError(error);
    if (code === 'code-required') {
      return client.call('POST /v1/session', { body: { ...body, code: await askCode(io) } });
    }
    if (code !== 'enrolment-required' || !isInteractive(io)) throw error;
    io.err('This cluster requires a second factor.\n');
    const login = await enrol(io, client, url, async () => body, body.user);
    io.err(recoveryText(login));
    return login;
  }
}

/** `credentials` is called after the scan, during which a code of the present factor would expire. */
export async function enrol(
  io: Io,
  client: Client,
  url: string,
  credentials: () => Promise<Credentials>,
  user: string,
): Promise<IssuedTokenReply> {
  const account = `${user}@${new URL(url).hostname}`;
  const { secret, uri } = await client.call('POST /v1/second-factor/secrets', {
    body: { account },
  });
  const rows = (await import('uqr')).renderUnicodeCompact(uri, { border: 2 }).split('\n');
  const picture = rows.map((row) => io.style('bgBlack', io.style('whiteBright', row))).join('\n');
  io.err(
    `Scan this with an authenticator app, or type the key into it.\n\n${picture}\n\nKey: ${secret}\n`,
  );
  for (let attempt = 1; ; attempt += 1) {
    const code = await ask(io, 'Code that the app shows');
    try {
      const body = { ...(await credentials()), enrol: { secret, code } };
      return await client.call('POST /v1/session', { body });
    } catch (error) {
      const failure = describeError(error);
      if (failure.code !== 'unauthenticated' || attempt === enrolmentAttempts) throw error;
      io.err(`${failure.message}\n`);
    }
  }
}

export function recoveryText({ recoveryCodes = [] }: IssuedTokenReply): string {
  const list = recoveryCodes.map((code) => `  ${code}\n`).join('');
  return `Save these recovery codes. Each replaces a code once, and they are not shown again.\n${list}`;
}

export async function logInAtProvider(io: Io, client: Client): Promise<IssuedTokenReply> {
  const { deviceCode, userCode, url, ...flow } = await client.call('POST /v1/sso/device-flows');
  io.err(`Open ${printable(url)} in a browser, and confirm the code ${printable(userCode)}.\n`);
  const deadlineMs = performance.now() + flow.lifetimeMs;
  let { intervalMs } = flow;
  while (performance.now() + intervalMs < deadlineMs) {
    await sleep(intervalMs);
    const { session, slowDown } = await client
      .call('POST /v1/sso/device-sessions', { body: { deviceCode } })
      .catch((error: unknown) => {
        if (describeError(error).code !== 'rate-limited') throw error;
        return { session: null, slowDown: true };
      });
    if (session !== null) return session;
    if (slowDown) intervalMs += slowDownMs;
  }
  const message = 'The code has expired before anybody confirmed it.';
  throw new ApiError({ code: 'unauthenticated', message, todo: 'Run the command again.' });
}
