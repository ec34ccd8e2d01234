// Turns the errors of `openid-client` into messages that name the cause.

import { HoldfastError } from '../../model/errors.ts';
import type { ProviderClient } from '../../model/settings/sign-in.ts';
import { printable } from '../../model/text/printable.ts';
import { isUntrusted } from '../http/client.ts';

/** What the library spreads over a chain of causes. */
interface Details {
  name?: string;
  message?: string;
  code?: string | number;
  status?: number;
  error?: string;
  error_description?: string;
  attribute?: string;
  body?: { issuer?: string };
  claims?: { iat?: number };
}

const localHint = 'Local users can still log in, and `holdfast ui` on a host makes a login link.';
const issuerHint =
  'Give the issuer exactly as the provider names it: `holdfast sso set --issuer URL`.';

export function skewError(aheadMs: number): HoldfastError {
  const skew = `${Math.round(Math.abs(aheadMs) / 60_000)} minutes ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
  return new HoldfastError(
    'provider-failed',
    `This host's clock is ${skew} the identity provider's`,
    {
      hint: 'Synchronise both clocks with NTP.',
    },
  );
}

/** The result has no `cause`, which could bring tokens into a log. */
export function providerError(
  error: unknown,
  client: ProviderClient,
  wallTimeMs: number,
): HoldfastError {
  if (error instanceof HoldfastError) return error;
  const details = detailsOf(error);
  if (details.code === 'OAUTH_JWT_TIMESTAMP_CHECK_FAILED' && details.claims?.iat !== undefined) {
    return skewError(wallTimeMs - details.claims.iat * 1000);
  }
  // oxlint-disable-next-line holdfast/no-message-matching -- the OpenID library's message
  if (details.message?.includes('"state"')) {
    return new HoldfastError('unauthenticated', 'This sign-in was not begun in this browser tab', {
      hint: 'Sign in again.',
    });
  }
  const [cause, hint] = causeOf(details, client);
  const { issuer, clientSecret } = client;
  // A provider may quote the request.
  const hidden = clientSecret === null ? cause : cause.replaceAll(clientSecret, '***');
  const text = `The identity provider ${issuer} ${printable(hidden).slice(0, 300)}`;
  return new HoldfastError('provider-failed', text, { hint });
}

function causeOf(details: Details, client: ProviderClient): [cause: string, hint: string] {
  const { name, message, code, status, error, error_description: description } = details;
  if (name === 'TimeoutError') return ['did not answer in time', localHint];
  if (details.attribute === 'issuer')
    return [`names its issuer ${details.body?.issuer}`, issuerHint];
  if (error === 'invalid_client') {
    return [
      `refuses the client id ${client.clientId} or its secret`,
      'Correct them with `holdfast sso set`.',
    ];
  }
  if (error !== undefined) {
    const hint = error === 'invalid_scope' ? 'Choose others with `holdfast sso set --scopes`.' : '';
    return [`refused the sign-in: ${error}${description ? ` (${description})` : ''}`, hint];
  }
  if (isUntrusted(code)) {
    return [
      `has a certificate that is not trusted: ${message}`,
      'Give its CA with `holdfast sso set --ca-file FILE`.',
    ];
  }
  if (/^E(?!RR_)[A-Z_]+$/.test(String(code))) return [`cannot be reached: ${code}`, localHint];
  if (status === 404) return ['has no OpenID configuration at this URL (status 404)', issuerHint];
  return [
    `cannot be used: ${message}${status === undefined ? '' : ` (status ${status})`}`,
    localHint,
  ];
}

/** The innermost error says most. */
function detailsOf(error: unknown): Details {
  if (error instanceof Response) return { status: error.status };
  if (!(error instanceof Error)) return { ...(error as Details) };
  return {
    ...(error as Details),
    name: error.name,
    message: error.message,
    ...detailsOf(error.cause),
  };
}
