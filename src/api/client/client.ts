// The API client of the CLI, the demo and the tests. It knows the sockets of several hosts and uses the first that
// answers, so it keeps working when a host is dead or frozen. The kernel still accepts connections for a frozen daemon,
// so only a timeout detects one. A command that may have been sent is never retried on another host: it fails with
// `outcome-unknown`. One that the host has shed is sent again (routes/overload.ts).

import { setTimeout as sleep } from 'node:timers/promises';
import { errorCatalogue } from '../../model/errors.ts';
import { maxShutdownGraceMs } from '../../model/vm/machine-settings.ts';
import type {
  ClusterReply,
  EventReply,
  HostReply,
  TokenReply,
} from '../../schema/cluster/cluster.ts';
import type { ErrorReply } from '../../schema/common.ts';
import type { ServeRequestBody } from '../../schema/storage/disk.ts';
import type { TaskReply } from '../../schema/tasks.ts';
import type { VmDetailReply, VmReply } from '../../schema/vm/vm.ts';
import type { VmRequestBody } from '../../schema/vm/vm-request.ts';
import { type ApiRequest, type CallArguments, type ReplyOf, requestOf } from '../routes/call.ts';
import type { RouteKey } from '../routes/table.ts';
import { ApiError } from './errors.ts';
import { type FollowOptions, readEvents } from './event-reader.ts';
import { exchange, NoAnswer, type OnRemoved, type Precondition, probe } from './exchange.ts';
import { isRemote } from './remote/transport.ts';
import { type DiskPlace, followService, type ServeOptions } from './serve-client.ts';

export { ApiError, type CallArguments, type ReplyOf, type RouteKey };

/** These wait for a guest to shut down. */
const shutdowns: readonly RouteKey[] = ['POST /v1/vms/:vm/stop', 'POST /v1/vms/:vm/reboot'];

export interface ClientOptions {
  /** Timeout of a read-only request. */
  readonly questionTimeoutMs?: number;
  /** How long a host may be silent while it carries out a command. */
  readonly commandTimeoutMs?: number;
  /** The hint if no host answers. */
  readonly noAnswerHint?: string;
  readonly onRemoved?: OnRemoved;
}

/** A large cluster or a share may take longer than a question is given, so these are sent as commands. */
const slowQuestions: readonly RouteKey[] = [
  'GET /v1/cluster/balance',
  'GET /v1/backups',
  'GET /v1/backups/:backup/files',
];

/** A URL that stops answering during a command may be the cluster address, on its way to another host. */
const moveMs = 8000;
const retryMs = 250;

export function createClient(sockets: readonly string[], options: ClientOptions = {}): ApiClient {
  return new ApiClient(sockets, options);
}

export class ApiClient {
  readonly #sockets: readonly string[];
  readonly #options: ClientOptions;
  readonly #questionTimeoutMs: number;
  #preferred: string | null = null;

  constructor(sockets: readonly string[], options: ClientOptions) {
    this.#sockets = sockets;
    this.#options = options;
    this.#questionTimeoutMs = options.questionTimeoutMs ?? 5000;
  }

  /** `call('POST /v1/vms/:vm/start', { vm: 'web', body: { on: 'h2' } })` */
  async call<Key extends RouteKey>(
    route: Key,
    ...rest: CallArguments<Key, Precondition>
  ): Promise<ReplyOf<Key>> {
    const sent = requestOf(route, ...rest);
    // A GET with a condition fills it in.
    const isQuestion = sent.method === 'GET' && !slowQuestions.includes(route) && !rest[1];
    const reply = isQuestion
      ? (await this.#askAny(sent)).reply
      : await this.#command(sent, rest[1], shutdowns.includes(route) ? maxShutdownGraceMs : 0);
    return reply as ReplyOf<Key>;
  }

  cluster(): Promise<ClusterReply> {
    return this.call('GET /v1/cluster');
  }

  hosts(): Promise<readonly HostReply[]> {
    return this.call('GET /v1/hosts');
  }

  vms(): Promise<readonly VmReply[]> {
    return this.call('GET /v1/vms');
  }

  vm(nameOrId: string): Promise<VmDetailReply> {
    return this.call('GET /v1/vms/:vm', { vm: nameOrId });
  }

  /** With the condition that it has not changed since. */
  async taggedVm(vm: string): Promise<{ reply: VmDetailReply; condition: Precondition }> {
    const [sent, condition] = [requestOf('GET /v1/vms/:vm', { vm }), { etag: '' }];
    return { reply: (await this.#command(sent, condition)) as VmDetailReply, condition };
  }

  /** Returns the task at once, for a creation that copies images. */
  async beginCreation(
    body: VmRequestBody,
    idempotencyKey?: string,
  ): Promise<TaskReply<{ vm: string }>> {
    const sent = { ...requestOf('POST /v1/vms', { body }), isAsync: true, idempotencyKey };
    return (await this.#command(sent, undefined)) as TaskReply<{ vm: string }>;
  }

  /** The present state of a task. It keeps the type of result that its route declares. */
  async task<Result>({ id }: TaskReply<Result>): Promise<TaskReply<Result>> {
    return (await this.call('GET /v1/tasks/:id', { id })) as TaskReply<Result>;
  }

  /** A host that asks for a login has answered. It refuses the command too, unless that is the login. */
  async answeringSocket(): Promise<string> {
    return (await this.#askAny(requestOf('GET /v1/hosts'), true)).socket;
  }

  /** Serves a disk from the host that answers. Resolves with why the service ended; null: because of `signal`. */
  async serveDisk(
    place: DiskPlace,
    body: ServeRequestBody,
    options: ServeOptions,
  ): Promise<ErrorReply | null> {
    const { socket } = await this.#askAny(requestOf('GET /v1/hosts'));
    return followService(socket, place, body, options);
  }

  /** The events of one host that answers: the last ones first, then live. Ends only by `signal`. */
  events(options: FollowOptions = {}): AsyncGenerator<EventReply, void, void> {
    return readEvents(this.#sockets, { onRemoved: this.#options.onRemoved, ...options });
  }

  /** Asks each host in turn: only some can create tokens, and a spare token does no harm. */
  async createToken(): Promise<string> {
    let refusal: Error | null = null;
    const failures: Failures = new Map();
    for (const socket of this.#sockets) {
      try {
        const sent = requestOf('POST /v1/hosts/tokens');
        return ((await exchange(socket, sent, this.#questionTimeoutMs)) as TokenReply).token;
      } catch (error) {
        if (error instanceof NoAnswer) failures.set(socket, error);
        else refusal = error as Error;
      }
    }
    throw refusal ?? noHostAnswers(failures, this.#options);
  }

  /** Tries one host after the other: a GET is safe to repeat. */
  async #askAny(
    sent: ApiRequest,
    isProbe = false,
  ): Promise<{ readonly reply: unknown; readonly socket: string }> {
    const untilMs = performance.now() + (isRemote(this.#preferred ?? '') ? moveMs : 0);
    for (; ; await sleep(retryMs)) {
      try {
        return await this.#askEach(sent, isProbe);
      } catch (error) {
        if (!(error instanceof NoHostAnswers) || performance.now() >= untilMs) throw error;
      }
    }
  }

  async #askEach(
    sent: ApiRequest,
    isProbe = false,
  ): Promise<{ readonly reply: unknown; readonly socket: string }> {
    const failures: Failures = new Map();
    const others = this.#sockets.filter((socket) => socket !== this.#preferred);
    for (const socket of this.#preferred === null ? others : [this.#preferred, ...others]) {
      try {
        const reply = await (isProbe ? probe : exchange)(
          socket,
          sent,
          this.#questionTimeoutMs,
          undefined,
          this.#options.onRemoved,
        );
        this.#preferred = socket;
        return { reply, socket };
      } catch (error) {
        if (isProbe && error instanceof ApiError && error.code === 'unauthenticated')
          return { reply: null, socket };
        if (!(error instanceof NoAnswer)) throw error;
        failures.set(socket, error);
        this.#preferred = null;
      }
    }
    throw noHostAnswers(failures, this.#options);
  }

  /** Finds a host that answers, then sends the command to it, once. */
  async #command(
    sent: ApiRequest,
    condition: Precondition | undefined,
    extraMs = 0,
  ): Promise<unknown> {
    const socket = await this.answeringSocket();
    try {
      return await exchange(
        socket,
        sent,
        this.#options.commandTimeoutMs ?? 180_000 + extraMs,
        condition,
      );
    } catch (error) {
      if (!(error instanceof NoAnswer)) throw error;
      if (!error.maybeSent) throw noHostAnswers(new Map([[socket, error]]), this.#options);
      throw new ApiError(
        {
          code: 'outcome-unknown',
          message: `The host at ${socket} stopped answering after the command was sent (${error.message}).`,
          todo: errorCatalogue['outcome-unknown'].hint,
        },
        { cause: error },
      );
    }
  }
}

class NoHostAnswers extends ApiError {}

/** By socket. */
type Failures = Map<string, NoAnswer>;

const rotatedHint =
  'If the CA was rotated, get the new one from a host: `holdfast cluster remote-access status` prints the line to log in with.';

function noHostAnswers(failures: Failures, { noAnswerHint }: ClientOptions): ApiError {
  const errnos = [...failures.values()].map(({ errno }) => errno);
  const texts = [...failures].map(([socket, { message }]) => `${socket}: ${message}`);
  const isUntrusted = errnos.some((errno) => /CERT|SIGNATURE/.test(errno));
  const hint = errnos.includes('EACCES')
    ? "Only the daemon's user may use its socket. Run the command as root, for example with sudo."
    : isUntrusted && noAnswerHint
      ? `${noAnswerHint} ${rotatedHint}`
      : noAnswerHint;
  return new NoHostAnswers({
    code: 'unreachable',
    message: `No host answers (${texts.join('; ') || 'no socket is known'}).`,
    ...(isUntrusted && { details: { kind: 'untrusted-certificate' } }),
    todo:
      hint ??
      'Start a host with `holdfast host run`, or name another socket with --socket or --context. If its daemon runs, `holdfast doctor` says why it does not answer.',
  });
}
