// Turns the errors of sockets and of LDAP servers into messages that name the cause.

import { HoldfastError } from '../../model/errors.ts';
import { printable } from '../../model/text/printable.ts';

/** Active Directory adds a Windows error number to "invalid credentials". */
const bindRefusals = {
  '530': 'it may not log in at this time',
  '531': 'it may not log in from this machine',
  '532': 'its password has expired',
  '533': 'it is disabled',
  '701': 'it has expired',
  '773': 'its password must be changed',
  '775': 'it is locked out',
} as Readonly<Record<string, string>>;

export interface BindRefusal {
  readonly text: string;
  readonly mustChangePassword: boolean;
}

export function bindRefusal(said: string): BindRefusal {
  const number = /\bdata (\w+)/.exec(said)?.[1] ?? '';
  return {
    text: bindRefusals[number] ?? 'its name or password is wrong',
    mustChangePassword: number === '532' || number === '773',
  };
}

export function serverFailure(server: string, text: string, hint = ''): HoldfastError {
  const line = printable(text.replace(/[\s\0]+/g, ' ').trim()).slice(0, 500);
  return new HoldfastError('provider-failed', `${server} ${line}`, { hint });
}

export function connectFailure(server: string, error: unknown, isUntrusted: boolean): Error {
  if (error instanceof HoldfastError) return error;
  const { code = '', message: said, cert } = error as TlsError;
  const failure = (text: string, hint: string) => serverFailure(server, text, hint);
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    const names = cert?.subjectaltname ?? cert?.subject?.CN ?? 'none';
    const hint = 'Name the server as its certificate does.';
    return failure(`has a certificate for another name (${names})`, hint);
  }
  if (code === 'CERT_HAS_EXPIRED' || code === 'CERT_NOT_YET_VALID') {
    const hint = "Renew the certificate, or correct this host's clock.";
    return failure(`has a certificate that is not valid now: ${said}`, hint);
  }
  if (isUntrusted) {
    const hint = 'Give the certificate of its root CA, and those of any intermediate CAs.';
    return failure(`has a certificate that is not trusted: ${said}`, hint);
  }
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN')
    return failure('has a name that cannot be resolved', "Check the name, and the host's DNS.");
  if (code === 'ECONNRESET' || code.startsWith('ERR_SSL_')) {
    const hint =
      'The server needs a certificate and TLS 1.2. Use ldaps:// for port 636, and ldap:// for StartTLS on port 389.';
    return failure(`did not complete the TLS handshake (${code})`, hint);
  }
  return failure(
    code === 'ABORT_ERR' ? 'did not answer in time' : `cannot be reached (${code || said})`,
    'Check that the server runs, and that no firewall blocks the port.',
  );
}

interface TlsError extends NodeJS.ErrnoException {
  readonly cert?: { readonly subjectaltname?: string; readonly subject?: { readonly CN?: string } };
}
