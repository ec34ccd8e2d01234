// Recognises failed assertions and exceptions that a daemon has only logged, for the invariant `no-unexpected-error`.

import type { LogFields } from '../../ports/log.ts';

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

/** What the language throws at a programming mistake. */
const mistake = /(?<![A-Za-z])(?:Type|Range|Reference)Error: /;
/** Also a plain `Error`. Some retry loops throw one on purpose, and log it at a lower level. */
const foreignError = /(?<![A-Za-z])(?:Type|Range|Reference)?Error: /;

/** Returns the log line if its message or one of its fields shows one of these, and otherwise null. */
export function unexpectedErrorIn(
  level: LogLevel,
  message: string,
  fields: LogFields = {},
): string | null {
  const pattern = level === 'error' ? foreignError : mistake;
  if (pattern.test(message) || fields['isAssertion'] || fields['isUnexpected']) return message;
  const field = Object.values(fields).find((one) => typeof one === 'string' && pattern.test(one));
  return field === undefined ? null : `${message}: ${field}`;
}
