// The API client of the CLI, the demo and the tests. It knows the sockets of several hosts and uses the first that
// answers, so it keeps working when a host is dead or frozen. The kernel still accepts connections for a frozen daemon,
// so only a timeout detects one. A command that may have been sent is never retried on another host: it fails with
// `outcome-unknown`.

import type { IncomingMessage } from 'node:http';
import { errorCatalogue } from '../../model/errors.ts';
import type { StoragePolicy } from '../../model/policy.ts';
import type {
  ClusterReply,
  EventReply,
  HostReply,
  RecoveryReply,
  TokenReply,
} from '../../schema/cluster/cluster.ts';
import type { ErrorReply } from '../../schema/common.ts';
import type { ServeRequestBody } from '../../schema/storage/disk.ts';
import type {
  MetadataChangesBody,
  MetadataOutcomeReply,
  MetadataValuesReply,
  ObjectReply,
  PolicyReply,
  PolicyRequestBody,
} from '../../schema/storage/storage.ts';
import type { VmDetailReply, VmReply } from '../../schema/vm/vm.ts';
import type { VmChangeBody } from '../../schema/vm/vm-change.ts';
import type { VmRequestBody } from '../../schema/vm/vm-request.ts';
import { type Call, requestOf } from '../routes/call.ts';
import { type FollowOptions, readEvents } from './event-reader.ts';
import { request } from './remote/transport.ts';
import { followService, type ServeOptions } from './serve-client.ts';

/** An error reply of a host, or a failure to reach one. */
export class ApiError extends Error {
  readonly code: string;
  readonly todo: string;

  constructor({ code, message, todo }: ErrorReply, options?: { cause?: unknown }) {
    super(message, options);
    this.name = 'ApiError';
    this.code = code;
    this.todo = todo;
  }
}

export interface ClientOptions {
  /** Timeout of a read-only request. */
  readonly questionTimeoutMs?: number;
  /** How long a host may be silent while it carries out a command. */
  readonly commandTimeoutMs?: number;
  /** The hint if no host answers. */
  readonly noAnswerTodo?: string;
}

export interface ObjectQuery {
  readonly vm?: string;
  /** Only those that are out of compliance with their policies. */
  readonly problems?: boolean;
}

/** Makes a series of changes of one thing depend on what was read. Each change updates `etag`. */
export interface Precondition {
  etag: string;
}

export interface CallOptions {
  readonly condition?: Precondition | undefined;
  /** Sends a GET as a command, because it may take longer than a question may. */
  readonly isSlow?: true;
}

export interface ApiClient {
  /** A GET goes to one host after the other until one answers. A command goes to one host that answers, once. */
  readonly call: Call<CallOptions>;
  /** Sends a GET to the first host that answers. For the modules in `client/`, like the next two. */
  ask<Reply>(path: string): Promise<Reply>;
  /** Sends a command to one host that answers, once. A null body sends none. */
  command<Reply>(
    method: string,
    path: string,
    body: unknown,
    condition?: Precondition,
  ): Promise<Reply>;
  /** Returns the socket of a host that answers now. */
  answeringSocket(): Promise<string>;
  cluster(): Promise<ClusterReply>;
  hosts(): Promise<readonly HostReply[]>;
  /** Removes a host permanently. The host must be down. */
  removeHost(name: string, options?: { readonly force?: boolean }): Promise<void>;
  /** With `tags`, only the VMs that have them all. */
  vms(tags?: readonly string[]): Promise<readonly VmReply[]>;
  vm(nameOrId: string): Promise<VmDetailReply>;
  createVm(body: VmRequestBody): Promise<VmReply>;
  startVm(nameOrId: string, options?: { readonly on?: string }): Promise<VmReply>;
  stopVm(nameOrId: string, options?: { readonly force?: boolean }): Promise<VmReply>;
  changeVm(nameOrId: string, change: VmChangeBody, condition?: Precondition): Promise<VmReply>;
  rebootVm(nameOrId: string): Promise<VmReply>;
  resetVm(nameOrId: string): Promise<VmReply>;
  setCdromEjected(nameOrId: string, ejected: boolean, drive?: string): Promise<VmReply>;
  setRequired(
    nameOrId: string,
    disk: string,
    required: boolean,
    condition?: Precondition,
  ): Promise<VmReply>;
  setBoot(nameOrId: string, boot: string): Promise<VmReply>;
  /** `policy` is the name of a storage policy, or its settings. */
  setDiskPolicy(
    nameOrId: string,
    disk: string,
    policy: string | StoragePolicy,
  ): Promise<ObjectReply>;
  removeVm(nameOrId: string): Promise<void>;
  /** Returns the values for the VMs named, or for all that are accessible. */
  metadata(service: string, key: string, vms?: readonly string[]): Promise<MetadataValuesReply>;
  setMetadata(changes: MetadataChangesBody['changes']): Promise<readonly MetadataOutcomeReply[]>;
  objects(which?: ObjectQuery): Promise<readonly ObjectReply[]>;
  /** Finds an object by its id, or as `VM/DISK`. */
  object(name: string): Promise<ObjectReply>;
  policies(): Promise<readonly PolicyReply[]>;
  policy(name: string): Promise<PolicyReply>;
  createPolicy(body: PolicyRequestBody): Promise<PolicyReply>;
  setDefaultPolicy(name: string): Promise<PolicyReply>;
  removePolicy(name: string): Promise<void>;
  /** Serves a disk from the host that answers. Resolves with why the service ended; null: because of `signal`. */
  serveDisk(
    place: { readonly vm: string; readonly disk: string },
    body: ServeRequestBody,
    options: ServeOptions,
  ): Promise<ErrorReply | null>;
  createToken(): Promise<string>;
  recoveries(): Promise<readonly RecoveryReply[]>;
  /** The events of one host that answers: the last ones first, then live. Ends only by `signal`. */
  events(options?: FollowOptions): AsyncGenerator<EventReply, void, void>;
}

export function createClient(sockets: readonly string[], options: ClientOptions = {}): ApiClient {
  const questionTimeoutMs = options.questionTimeoutMs ?? 5000;
  const commandTimeoutMs = options.commandTimeoutMs ?? 180_000;
  let preferred: string | null = null;

  /** Tries one host after the other: a GET is safe to repeat. */
  async function askAny(
    path: string,
    acceptedError?: string,
  ): Promise<{ readonly reply: unknown; readonly socket: string }> {
    const failures: string[] = [];
    const others = sockets.filter((socket) => socket !== preferred);
    for (const socket of preferred === null ? others : [preferred, ...others]) {
      try {
        const reply = await exchange(socket, 'GET', path, null, questionTimeoutMs);
        preferred = socket;
        return { reply, socket };
      } catch (error) {
        if (error instanceof ApiError && error.code === acceptedError)
          return { reply: null, socket };
        if (!(error instanceof NoAnswer)) throw error;
        failures.push(`${socket}: ${error.message}`);
        preferred = null;
      }
    }
    throw noHostAnswers(failures, options);
  }

  const ask = async <Reply>(path: string): Promise<Reply> => (await askAny(path)).reply as Reply;

  /** A host that asks for a login has answered. It refuses the command too, unless that is the login. */
  async function answeringSocket(): Promise<string> {
    return (await askAny('/v1/hosts', 'unauthenticated')).socket;
  }

  /** Finds a host that answers, then sends the command to it, once. */
  async function command<Reply>(
    method: string,
    path: string,
    body: unknown,
    condition?: Precondition,
  ): Promise<Reply> {
    const socket = await answeringSocket();
    try {
      return (await exchange(socket, method, path, body, commandTimeoutMs, condition)) as Reply;
    } catch (error) {
      if (!(error instanceof NoAnswer)) throw error;
      if (!error.maybeSent) throw noHostAnswers([`${socket}: ${error.message}`], options);
      throw new ApiError(
        {
          code: 'outcome-unknown',
          message: `The host at ${socket} stopped answering after the command was sent (${error.message}).`,
          todo: errorCatalogue['outcome-unknown'].todo,
        },
        { cause: error },
      );
    }
  }

  /** Asks each host in turn: only some can create tokens, and a spare token does no harm. */
  async function createToken(): Promise<string> {
    let refusal: Error | null = null;
    const failures: string[] = [];
    for (const socket of sockets) {
      try {
        const path = '/v1/hosts/tokens';
        return ((await exchange(socket, 'POST', path, {}, questionTimeoutMs)) as TokenReply).token;
      } catch (error) {
        if (error instanceof NoAnswer) failures.push(`${socket}: ${error.message}`);
        else refusal = error as Error;
      }
    }
    throw refusal ?? noHostAnswers(failures, options);
  }

  const policyPath = (name: string): string => `/v1/policies/${encodeURIComponent(name)}`;
  const vmPath = (nameOrId: string): string => `/v1/vms/${encodeURIComponent(nameOrId)}`;
  return {
    call(route, ...rest) {
      const { method, path, body = null } = requestOf(route, ...rest);
      const { condition, isSlow } = rest[1] ?? {};
      return method === 'GET' && !isSlow ? ask(path) : command(method, path, body, condition);
    },
    ask,
    command,
    answeringSocket,
    cluster: () => ask('/v1/cluster'),
    hosts: () => ask('/v1/hosts'),
    vms: (tags) =>
      ask(tags === undefined ? '/v1/vms' : `/v1/vms?tags=${encodeURIComponent(tags.join(','))}`),
    vm: (nameOrId) => ask(vmPath(nameOrId)),
    createVm: (body) => command('POST', '/v1/vms', body),
    startVm: (nameOrId, body = {}) => command('POST', `${vmPath(nameOrId)}/start`, body),
    stopVm: (nameOrId, body = {}) => command('POST', `${vmPath(nameOrId)}/stop`, body),
    changeVm: (nameOrId, change, condition) =>
      command('PATCH', vmPath(nameOrId), change, condition),
    rebootVm: (nameOrId) => command('POST', `${vmPath(nameOrId)}/reboot`, {}),
    resetVm: (nameOrId) => command('POST', `${vmPath(nameOrId)}/reset`, {}),
    setCdromEjected: (nameOrId, ejected, drive) =>
      command('POST', `${vmPath(nameOrId)}/cdrom`, { ejected, ...(drive && { drive }) }),
    setRequired: (nameOrId, disk, required, condition) =>
      command('POST', `${vmPath(nameOrId)}/required`, { disk, required }, condition),
    setBoot: (nameOrId, boot) => command('POST', `${vmPath(nameOrId)}/boot`, { boot }),
    setDiskPolicy: (nameOrId, disk, policy) =>
      command('POST', `${vmPath(nameOrId)}/disks/${encodeURIComponent(disk)}/policy`, { policy }),
    async removeVm(nameOrId) {
      await command('DELETE', vmPath(nameOrId), null);
    },
    metadata: (service, key, vms) => {
      const query = new URLSearchParams({ service, key });
      if (vms !== undefined) query.set('vms', vms.join(','));
      return ask(`/v1/metadata?${query.toString()}`);
    },
    setMetadata: (changes) => command('PUT', '/v1/metadata', { changes }),
    objects: ({ vm, problems = false } = {}) => {
      const query = new URLSearchParams(vm === undefined ? {} : { vm });
      if (problems) query.set('problems', 'true');
      return ask(`/v1/objects?${query.toString()}`);
    },
    object: (name) => ask(`/v1/objects/${encodeURIComponent(name)}`),
    policies: () => ask('/v1/policies'),
    policy: (name) => ask(policyPath(name)),
    createPolicy: (body) => command('POST', '/v1/policies', body),
    setDefaultPolicy: (name) => command('POST', `${policyPath(name)}/default`, {}),
    async removeHost(name, { force = false } = {}) {
      const query = force ? '?force=true' : '';
      await command('DELETE', `/v1/hosts/${encodeURIComponent(name)}${query}`, null);
    },
    async removePolicy(name) {
      await command('DELETE', policyPath(name), null);
    },
    async serveDisk({ vm, disk }, body, follow) {
      const { socket } = await askAny('/v1/hosts');
      const path = `${vmPath(vm)}/disks/${encodeURIComponent(disk)}/serve`;
      return followService(socket, path, body, follow);
    },
    createToken,
    recoveries: () => ask('/v1/recoveries'),
    events: (follow) => readEvents(sockets, follow ?? {}),
  };
}

/** The host did not answer at all. */
class NoAnswer extends Error {
  readonly maybeSent: boolean;
  constructor(message: string, maybeSent: boolean) {
    super(message);
    this.maybeSent = maybeSent;
  }
}

function exchange(
  socketPath: string,
  method: string,
  path: string,
  body: unknown,
  timeoutMs: number,
  condition?: Precondition,
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const text = body === null ? null : JSON.stringify(body);
    let connected = false;
    const call = request({
      socketPath,
      method,
      path,
      agent: false,
      headers:
        text === null
          ? {}
          : { 'content-type': 'application/json', 'content-length': Buffer.byteLength(text) },
    });
    if (condition !== undefined) call.setHeader('if-match', condition.etag);
    const timer = setTimeout(
      () => call.destroy(new Error(`no answer within ${timeoutMs / 1000} s`)),
      timeoutMs,
    );
    const fail = (error: NodeJS.ErrnoException): void => {
      clearTimeout(timer);
      reject(new NoAnswer(connectionErrorText(error), connected));
    };
    call.once('socket', (socket) => socket.once('connect', () => (connected = true)));
    call.once('error', fail);
    call.on('information', () => timer.refresh());
    call.once('response', (response) => {
      if (condition !== undefined) condition.etag = response.headers.etag ?? condition.etag;
      readText(response).then((answer) => {
        clearTimeout(timer);
        try {
          resolve(parseReply(response.statusCode ?? 0, answer));
        } catch (error) {
          reject(error);
        }
      }, fail);
    });
    call.end(text ?? undefined);
  });
}

type Refusal = Pick<ErrorReply, 'message'> & Partial<ErrorReply>;

export function parseReply(status: number, text: string): unknown {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new ApiError(
      {
        code: 'internal',
        message: `The host answered ${status} with invalid JSON: ${text.slice(0, 80)}`,
        todo: errorCatalogue.internal.todo,
      },
      { cause: error },
    );
  }
  if (status >= 200 && status < 300) return value;
  // A request that never reached the API is refused without `code` and `todo`.
  const {
    code = 'bad-request',
    message,
    todo = errorCatalogue['bad-request'].todo,
  } = value as Refusal;
  throw new ApiError({ code, message, todo });
}

async function readText(response: IncomingMessage): Promise<string> {
  response.setEncoding('utf8');
  let text = '';
  for await (const part of response) text += part;
  return text;
}

const denied = 'permission denied';

function noHostAnswers(failures: readonly string[], { noAnswerTodo }: ClientOptions): ApiError {
  const todo = failures.some((failure) => failure.endsWith(denied))
    ? "Only the daemon's user may use its socket. Run the command as root, for example with sudo."
    : noAnswerTodo;
  return new ApiError({
    code: 'unreachable',
    message: `No host answers (${failures.join('; ') || 'no socket is known'}).`,
    todo:
      todo ??
      'Start a host with `holdfast host run`, or name another socket with --socket or --context.',
  });
}

function connectionErrorText(error: NodeJS.ErrnoException): string {
  if (error.code === 'ENOENT') return 'there is no such socket';
  if (error.code === 'ECONNREFUSED') return 'no daemon is listening';
  if (error.code === 'EACCES') return denied;
  return error.message;
}
