// Users' commands in the agent's protocol (QEMU's qga/qapi-schema.json). The guest is not trusted, so each value of an
// answer is checked.

import { printable } from '../../model/text/printable.ts';
import { agentLimits } from '../../model/vm/guest-agent.ts';
import type { AgentCommands, ProgramOutput } from '../../ports/hypervisor/guest-agent.ts';

const maxVersionLength = 64;

export interface Translation<Request, Result> {
  readonly execute: string;
  argumentsOf(request: Request): object;
  /** Undefined if the answer is invalid. */
  resultOf(answer: Readonly<Record<string, unknown>>): Result | undefined;
}

export const shutdown: Translation<null, null> = {
  execute: 'guest-shutdown',
  argumentsOf: () => ({ mode: 'powerdown' }),
  resultOf: () => null,
};

export const translations: {
  readonly [Name in keyof AgentCommands]: Translation<
    AgentCommands[Name]['request'],
    AgentCommands[Name]['result']
  >;
} = {
  info: {
    execute: 'guest-info',
    argumentsOf: () => ({}),
    resultOf: ({ version }) =>
      typeof version === 'string'
        ? { version: printable(version.slice(0, maxVersionLength)) }
        : undefined,
  },
  exec: {
    execute: 'guest-exec',
    argumentsOf: ({ program, args, input }) => ({
      path: program,
      arg: args,
      'capture-output': true,
      ...(input !== '' && { 'input-data': base64(input) }),
    }),
    resultOf: ({ pid }) => (isInteger(pid) ? { pid } : undefined),
  },
  status: {
    execute: 'guest-exec-status',
    argumentsOf: ({ pid }) => ({ pid }),
    resultOf({ exited, exitcode, signal, 'out-data': out, 'err-data': err }) {
      if (exited === false) return null;
      if (!isInteger(exitcode) && !isInteger(signal)) return undefined;
      return {
        exitCode: isInteger(exitcode) ? exitcode : null,
        signal: isInteger(signal) ? signal : null,
        stdout: outputOf(out),
        stderr: outputOf(err),
      };
    },
  },
  setPassword: {
    execute: 'guest-set-user-password',
    argumentsOf: ({ user, password }) => ({
      username: user,
      password: base64(password),
      crypted: false,
    }),
    resultOf: () => null,
  },
};

function base64(text: string): string {
  return Buffer.from(text).toString('base64');
}

function isInteger(value: unknown): value is number {
  return Number.isSafeInteger(value);
}

/** Only the length tells whether it is truncated: the agent's own flag is unreliable. */
function outputOf(data: unknown): ProgramOutput {
  const { maxOutputBytes } = agentLimits;
  const bytes = Buffer.from(typeof data === 'string' ? data : '', 'base64');
  return {
    base64: bytes.toString('base64', 0, maxOutputBytes),
    isTruncated: bytes.length > maxOutputBytes,
  };
}
