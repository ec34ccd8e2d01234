// How a call fails.

import type { ErrorReply } from '../../schema/common.ts';

/** An error reply of a host, or a failure to reach one. */
export class ApiError extends Error {
  readonly code: string;
  readonly hint: string;
  readonly details: ErrorReply['details'];
  readonly reply: ErrorReply;

  constructor(reply: ErrorReply, options?: { cause?: unknown }) {
    super(reply.message, options);
    this.name = 'ApiError';
    this.code = reply.code;
    this.hint = reply.todo;
    this.details = reply.details;
    this.reply = reply;
  }
}
