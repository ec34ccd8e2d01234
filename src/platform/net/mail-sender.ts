// The `MailSender` port over SMTP, with nodemailer, which is loaded for the first mail. The connection is opened here, so
// that names resolve as for the rest of the daemon, and one deadline covers the whole dialogue.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { SmtpServer } from '../../model/monitoring/email.ts';
import { printable } from '../../model/text/printable.ts';
import type { Attempt, Mail, MailSender } from '../../ports/notifications.ts';
import { trusting } from '../http/trust-store.ts';
import { createNameLookup } from './name-lookup.ts';

interface SmtpError extends NodeJS.ErrnoException {
  readonly responseCode?: number;
}

export function createMailSender(timeoutMs = 30_000): MailSender {
  const lookup = createNameLookup();
  return {
    async send(server, mail) {
      const signal = AbortSignal.timeout(timeoutMs);
      let socket: Socket | undefined;
      const open = async (): Promise<Socket> => {
        socket = connect({ host: server.host, port: server.port, lookup, signal }).unref();
        // nodemailer reports errors, but does not listen for the socket's whole life.
        socket.on('error', () => {});
        await once(socket, 'connect');
        return socket;
      };
      try {
        return await submit(server, mail, open);
      } catch (error) {
        if (!signal.aborted) return failure(error as SmtpError);
        return { error: `no response within ${timeoutMs / 1000} s`, isRetryable: true };
      } finally {
        socket?.destroy();
      }
    },
  };
}

async function submit(
  server: SmtpServer,
  mail: Mail,
  open: () => Promise<Socket>,
): Promise<Attempt> {
  const { createTransport } = await import('nodemailer');
  const { host, port, security, login, ca } = server;
  const transport = createTransport({
    host,
    port,
    getSocket: (_options, done) =>
      void open().then((connection) => done(null, { connection }), done),
    secure: security === 'tls',
    requireTLS: security === 'starttls',
    ignoreTLS: security === 'none',
    ...(security !== 'none' && { tls: trusting(ca) }),
    ...(login && { auth: { user: login.username, pass: login.password } }),
  });
  const { rejected } = await transport.sendMail({
    from: { name: 'Holdfast', address: mail.from },
    to: [...mail.to],
    subject: mail.subject,
    text: mail.text,
    // No out-of-office replies (RFC 3834).
    headers: { 'Auto-Submitted': 'auto-generated' },
  });
  // The other recipients have the mail, so it is not sent again.
  const error = rejected.length === 0 ? null : `the server refused ${rejected.join(', ')}`;
  return { error, isRetryable: false };
}

function failure(error: SmtpError): Attempt {
  return { error: reasonOf(error), isRetryable: (error.responseCode ?? 0) < 500 };
}

function reasonOf({ code, message, responseCode }: SmtpError): string {
  // A server's answer to a login may quote it.
  if (code === 'EAUTH') return `the server refused the login (status ${responseCode ?? 'unknown'})`;
  if (code === 'ETLS' && responseCode !== undefined) return 'the server does not offer STARTTLS';
  // oxlint-disable-next-line holdfast/no-message-matching -- OpenSSL's message
  if (/wrong version number|packet length too long/.test(message)) {
    return 'the server does not begin with TLS on this port; it may need starttls';
  }
  // Node's advice after the semicolon is about its own command line.
  // oxlint-disable-next-line holdfast/no-message-matching -- Node's message
  const text = message.replace(/; if the root CA.*/s, '');
  return printable(text.slice(0, 300)) || `the connection failed (${code})`;
}
