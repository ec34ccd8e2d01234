// Schemas of e-mail notifications.

import { Type } from 'typebox';
import { defaultEmailEvents, smtpSecurities } from '../../model/monitoring/email.ts';
import {
  between,
  boolean,
  closed,
  field,
  type Infer,
  integer,
  Name,
  optional,
  text,
  texts,
  written,
} from '../common.ts';
import { deliveries, EventSelectors } from './webhooks.ts';

const Security = Type.Enum([...smtpSecurities], { description: 'starttls, tls or none' });

export const EmailParamsSchema = closed({ notification: Name });

// The manager checks the texts, because a validation error of a body with a secret does not say which key is wrong.
export const EmailRequestSchema = closed({
  name: field(Name, 'The name of the notification.'),
  server: text('Host name or IP address of the SMTP server.'),
  port: optional(between(1, 65_535), 'Its port.', '587, 465 or 25, by `security`'),
  security: optional(
    Security,
    '`starttls` requires an upgrade to TLS, `tls` begins with it, and `none` does not encrypt.',
    '`starttls`; with port 465, `tls`',
  ),
  ca: optional(
    Type.String(),
    'The certificates to trust for the server, in PEM.',
    'those of the system',
  ),
  username: optional(Type.String(), 'For the login. It is never shown again.', 'no login'),
  password: optional(Type.String(), 'For the login. It is never shown again.'),
  from: text("The sender's address."),
  to: field(Type.Array(Type.String(), { minItems: 1, maxItems: 32 }), "The recipients' addresses."),
  events: optional(
    EventSelectors,
    'Event types, groups such as `failover.*`, or `*` for all.',
    defaultEmailEvents.map((type) => `\`${type}\``).join(', '),
  ),
});

const notification = {
  name: text('The name of the notification.'),
  server: text('The SMTP server.'),
  port: integer('Its port.'),
  security: field(Security, 'How the connection is encrypted.'),
  hasLogin: boolean('Whether it logs in to the server.'),
  from: text("The sender's address."),
  to: texts("The recipients' addresses."),
  ...deliveries,
};

export const EmailSchema = closed(notification);
export const EmailCreationSchema = closed({ ...notification, ...written });

export type EmailRequestBody = Infer<typeof EmailRequestSchema>;
export type EmailReply = Infer<typeof EmailSchema>;
