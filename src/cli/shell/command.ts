// Opens the session of a command from the global options, which may appear anywhere on the command line.

import type { Io } from './io.ts';
import { createSession, type Session } from './session.ts';

/** The part of commander's command that is needed to find the global options. */
interface WithGlobals {
  optsWithGlobals(): object;
}

export type OpenSession = (command: WithGlobals) => Session;

export function sessions(io: Io): OpenSession {
  return (command) => createSession(io, command.optsWithGlobals());
}
