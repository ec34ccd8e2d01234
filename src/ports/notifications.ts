// The ports through which a host posts to webhooks and sends mail.

import type { SmtpServer } from '../model/monitoring/email.ts';

export interface WebhookSender {
  /** Posts JSON, and resolves with the HTTP status. Rejects if there is no response in time. The URL is a secret, so no
   * error repeats it. */
  post(url: string, json: string): Promise<number>;
}

export interface Attempt {
  /** Null: it was delivered. */
  readonly error: string | null;
  readonly isRetryable: boolean;
}

export interface Mail {
  readonly from: string;
  readonly to: readonly string[];
  readonly subject: string;
  readonly text: string;
}

export interface MailSender {
  /** Never rejects, and ends in bounded time. No error repeats the password. */
  send(server: SmtpServer, mail: Mail): Promise<Attempt>;
}
