// Schemas of the commands for a guest's agent.

import { Type } from 'typebox';
import { agentLimits } from '../../model/vm/guest-agent.ts';
import {
  between,
  boolean,
  closed,
  field,
  type Infer,
  integerOrNull,
  optional,
  text,
  textUpTo,
} from '../common.ts';

const { defaultTimeoutMs, maxTimeoutMs, maxInputLength, maxOutputBytes } = agentLimits;

const timeoutMs = optional(between(0, maxTimeoutMs), 'How long to wait.', String(defaultTimeoutMs));

export const AgentPingSchema = closed({ timeoutMs });

export const AgentInfoSchema = closed({ version: text('Version of the guest agent.') });

export const ExecRequestSchema = closed({
  program: field(textUpTo(1024), "A path in the guest, or a name in the agent's PATH."),
  args: optional(Type.Array(Type.String()), 'Its arguments. No shell interprets them.', 'none'),
  input: optional(Type.String({ maxLength: maxInputLength }), 'Its standard input.', 'none'),
  timeoutMs,
});

export const ExecReplySchema = closed({
  exitCode: integerOrNull('Null if a signal has ended the program.'),
  signal: integerOrNull('That signal, or the exception code on Windows.'),
  stdout: text(`The first ${maxOutputBytes / 1024} KiB of standard output, read as UTF-8.`),
  stderr: text('The same of standard error.'),
  stdoutTruncated: boolean('Whether there was more standard output.'),
  stderrTruncated: boolean('Whether there was more standard error.'),
});

export const GuestPasswordSchema = closed({
  user: field(textUpTo(256), 'An existing user of the guest.'),
  password: field(textUpTo(256), 'The new password.'),
  timeoutMs,
});

export type ExecRequestBody = Infer<typeof ExecRequestSchema>;
export type ExecReply = Infer<typeof ExecReplySchema>;
export type GuestPasswordBody = Infer<typeof GuestPasswordSchema>;
