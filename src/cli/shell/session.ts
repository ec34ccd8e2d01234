// What every command works with: its output (tables, CSV, JSON or YAML), progress messages, and an API client for the hosts of the
// context.

import { type ApiClient, createClient } from '../../api/client/client.ts';
import { isRemote } from '../../api/client/remote/transport.ts';
import { findContext } from './context.ts';
import { UsageError } from './failure.ts';
import { isStructured, type OutputFormat, resultText } from './formats.ts';
import type { Io } from './io.ts';
import { eraseLine, redraw } from './status-line.ts';

/** Options that every command takes. */
export interface GlobalOptions {
  readonly context?: string;
  readonly socket?: string;
  readonly output?: OutputFormat;
}

export interface Session {
  readonly io: Io;
  readonly format: OutputFormat;
  /** The output is for programs: JSON, or the same fields as YAML. */
  readonly json: boolean;
  readonly options: GlobalOptions;
  /** Set by a command that shows the progress of many copies itself, in place of their bars. */
  readonly copies?: {
    /** `part` of these bytes is done, from 0 to 1. */
    copied(label: string, part: number, bytes: number): void;
    /** A warm import has copied all that it can before the shutdown. */
    waits(): void;
  };
  /** All calls of a command share one client, which remembers the host that answers. */
  client(): Promise<ApiClient>;
  call: ApiClient['call'];
  /** Whether `client` goes over HTTPS. */
  isRemote(): Promise<boolean>;
  /** As `client`, for a command that works only on a host, such as `disk serve`. */
  hostClient(command: string): Promise<ApiClient>;
  /** Prints the command's result: as JSON or YAML, or as the text that `human` returns. */
  print<Value>(value: Value, human: (value: Value) => string): void;
  /** Writes a line to standard error, unless the output is for programs. */
  tell(line: string): void;
  /** Shows `text` on standard error until `work` settles. A terminal also shows `progress`. */
  during<Value>(text: string, work: Promise<Value>, progress?: () => string): Promise<Value>;
}

/** Commands are given the session before the command line is parsed, so only their actions may read it. */
export function createSession(io: Io, globalOptions: () => GlobalOptions): Session {
  async function connect(): Promise<ApiClient> {
    const { options } = session;
    if (options.socket !== undefined && options.context !== undefined) {
      throw new UsageError('--socket and --context exclude each other.');
    }
    const { sockets, hint } = await findContext(options, io.env);
    return createClient(sockets, { onRemoved, ...(hint !== undefined && { noAnswerHint: hint }) });
  }

  const removedHosts = new Set<string>();
  function onRemoved(host: string): void {
    if (removedHosts.has(host)) return;
    removedHosts.add(host);
    session.tell(
      `warning: ${host} was removed from the cluster, and its answers are out of date. Ask a host of the cluster instead.`,
    );
  }

  let client: Promise<ApiClient> | undefined;
  const session: Session = {
    io,
    get options() {
      return globalOptions();
    },
    get format() {
      return session.options.output ?? 'table';
    },
    get json() {
      return isStructured(session.format);
    },
    client: () => (client ??= connect()),
    call: async (route, ...rest) => (await session.client()).call(route, ...rest),
    isRemote: async () => (await findContext(session.options, io.env)).sockets.some(isRemote),
    async hostClient(command) {
      if (!(await session.isRemote())) return session.client();
      throw new UsageError(
        `\`holdfast ${command}\` works only on a host, not through \`holdfast login\`.`,
        'Run it on the host. If you are logged in there, give --socket or run `holdfast logout`.',
      );
    },
    print(value, human) {
      io.out(session.json ? resultText(session.format, value) : human(value));
    },
    tell(line) {
      if (!session.json) io.err(`${line}\n`);
    },
    async during(text, work, progress) {
      if (session.json) return work;
      if (!io.errIsTerminal) {
        io.err(`${text} ...\n`);
        return work;
      }
      const begun = Date.now();
      const show = (): void => {
        const seconds = Math.floor((Date.now() - begun) / 1000);
        const done = progress === undefined ? '' : ` ${progress()}`;
        redraw(session, `${text} ...${done}${seconds > 0 ? ` ${seconds} s` : ''}`);
      };
      show();
      const timer = setInterval(show, 1000);
      try {
        return await work;
      } finally {
        clearInterval(timer);
        eraseLine(session);
      }
    },
  };
  return session;
}

/** For a command that acts on whichever host answers, so the context must name only one. */
export async function onlyHostClient(
  session: Session,
  command: string,
  hint: string,
): Promise<ApiClient> {
  const client = await session.hostClient(command);
  const { length } = (await findContext(session.options, session.io.env)).sockets;
  if (length <= 1) return client;
  throw new UsageError(`The context names ${length} hosts, and any of them may answer.`, hint);
}

/** For a command whose --json means --output json. */
export const withJson = (session: Session, json: true | undefined): Session =>
  json ? createSession(session.io, () => ({ ...session.options, output: 'json' })) : session;
