// Checks the request for an e-mail notification, and fills in its defaults.

import { badField } from '../../../model/errors.ts';
import {
  defaultEmailEvents,
  defaultSmtpPorts,
  type EmailNotification,
  type SmtpServer,
} from '../../../model/monitoring/email.ts';
import type { EmailRequestBody } from '../../../schema/monitoring/email.ts';

/** No display name, quote, comma or line break: nothing that could add a recipient or a header. */
const addressPattern = /^[\w.!#$%&'*+/=?^{|}~-]{1,64}@[a-z\d][a-z\d.-]{0,252}$/i;
const hostPattern = /^(?:\w[\w.-]{0,252}|[\da-f]{0,4}:[\da-f]{0,4}:[\da-f:.]{0,40})$/i;
const certificatePattern = /-----BEGIN CERTIFICATE-----[\w+/=\s]+-----END CERTIFICATE-----/g;

function refuse(key: keyof EmailRequestBody, message: string, hint = ''): never {
  throw badField(key, message, hint);
}

export function notificationOf(request: EmailRequestBody, createdAt: number): EmailNotification {
  const { from, to, events = defaultEmailEvents } = request;
  const wrong = [from, ...to].find((address) => !addressPattern.test(address));
  if (wrong !== undefined) {
    refuse(
      wrong === from ? 'from' : 'to',
      `${JSON.stringify(wrong.slice(0, 100))} is not an e-mail address`,
      'Give only the address, such as ops@example.com.',
    );
  }
  return {
    server: serverOf(request),
    from,
    to: [...new Set(to)],
    events: [...new Set(events)],
    createdAt,
  };
}

function serverOf(request: EmailRequestBody): SmtpServer {
  const { server: host, username, password, ca } = request;
  const security = request.security ?? (request.port === defaultSmtpPorts.tls ? 'tls' : 'starttls');
  // The text is not repeated: it may be a URL with a password.
  if (!hostPattern.test(host)) {
    refuse(
      'server',
      'The SMTP server must be a host name or an IP address, such as smtp.example.com',
    );
  }
  const login = username && password ? { username, password } : undefined;
  if (login === undefined && (username ?? password) !== undefined) {
    refuse(username ? 'password' : 'username', 'A login needs both a user name and a password');
  }
  if (security === 'none' && (login ?? ca) !== undefined) {
    refuse(
      'security',
      `A ${login ? 'login' : 'CA'} needs an encrypted connection`,
      'Choose starttls or tls.',
    );
  }
  // Only the certificates are kept: the same file may hold a private key.
  const certificates = ca?.match(certificatePattern);
  if (certificates === null) refuse('ca', 'The CA must be a certificate in PEM format');
  return {
    host,
    port: request.port ?? defaultSmtpPorts[security],
    security,
    ...(login && { login }),
    ...(certificates && { ca: certificates.join('\n') }),
  };
}
