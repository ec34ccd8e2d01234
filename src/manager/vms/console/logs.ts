// Reads a VM's log from whichever host has it: the host that runs the VM, or else the one that wrote to it last.

import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { VmId } from '../../../model/ids.ts';
import { type HostId, hostId } from '../../../model/ids.ts';
import { noPayload } from '../../../peer/frame.ts';
import { pause } from '../../../ports/clock.ts';
import type { LogSource } from '../../../ports/hypervisor/consoles.ts';
import type { LogReply } from '../../../schema/vm/console.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { findHost } from '../../cluster/maintenance/stop-check.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { hostOf, isOnHaNetwork } from '../../services/vm/views.ts';
import type { LogPosition } from './messages.ts';
import type { ConsoleRpc } from './rpc.ts';

/** How long a follower is held when there is no host to read from. */
const retryMs = 250;

export interface LogQuery {
  readonly source: LogSource;
  /** Where reading begins on a host that the cursor does not know: this many lines before the end. */
  readonly lines: number;
  /** From the previous page. */
  readonly cursor: string | null;
  /** Wait a moment for output, and report a host that cannot be read in `problem` instead of failing. */
  readonly follow: boolean;
  /** Read this host's log, wherever the VM runs. */
  readonly host: HostId | null;
}

export interface LogPage extends Omit<LogReply, 'data'> {
  readonly bytes: Uint8Array;
}

/** What the hosts have of one log. */
interface Survey {
  readonly ends: ReadonlyMap<HostId, LogPosition>;
  readonly newest: HostId | null;
  readonly skippedHosts: readonly HostId[];
}

type Output = Pick<LogPage, 'host' | 'bytes' | 'cursor' | 'remainingBytes' | 'problem'>;

export class LogReader {
  readonly #context: VmContext;
  readonly #rpc: ConsoleRpc;

  constructor(context: VmContext, rpc: ConsoleRpc) {
    this.#context = context;
    this.#rpc = rpc;
  }

  async read(view: VmView, query: LogQuery): Promise<LogPage> {
    const { views } = this.#context;
    if (query.host !== null) findHost(this.#context, query.host);
    const given = query.cursor === null ? null : parseCursor(query.cursor);
    const known = query.host ?? hostOf(views, view);
    const needsSurvey = known === null || (given === null && query.host === null);
    const survey = needsSurvey ? await this.#survey(view.vm, query.source) : null;
    const host = known ?? survey?.newest ?? null;
    const skippedHosts = known === null ? (survey?.skippedHosts ?? []) : [];
    if (host === null && !query.follow) throw noLog(view.name, skippedHosts);
    const cursor = given ?? new Map([...(survey?.ends ?? [])].filter(([other]) => other !== host));
    const rest = given === null ? null : await this.#drainPrevious(view, query, host, given);
    const output = rest ?? (await this.#readOrWait(view, query, host, cursor));
    const { name, power } = views.again(view.vm);
    return { vm: view.vm, name, power, skippedHosts, ...output };
  }

  #onlineHosts(): HostId[] {
    const { ha, timings } = this.#context;
    return ha
      .hosts()
      .filter((one) => isOnHaNetwork(one, timings))
      .map(({ host }) => host);
  }

  async #survey(vm: VmId, source: LogSource): Promise<Survey> {
    const ask = async (host: HostId) => {
      const answer = await this.#rpc.call(host, 'console.stat', { vm, source }).catch(() => null);
      return answer === null ? [] : [{ host, ...answer.body }];
    };
    const answers = (await Promise.all(this.#onlineHosts().map(ask))).flat();
    const ends = new Map(answers.map(({ host, end }) => [host, end]));
    const [newest] = answers
      .flatMap(({ host, modifiedMs }) => (modifiedMs === null ? [] : [{ host, modifiedMs }]))
      .sort((a, b) => b.modifiedMs - a.modifiedMs);
    const all = this.#context.ha.hosts().map(({ host }) => host);
    const skippedHosts = all.filter((host) => !ends.has(host));
    return { ends, newest: newest?.host ?? null, skippedHosts };
  }

  /** Returns what is left to read on the host that the VM has moved away from; null if there is nothing. */
  async #drainPrevious(
    view: VmView,
    query: LogQuery,
    host: HostId | null,
    cursor: Cursor,
  ): Promise<Output | null> {
    const [previous] = cursor.keys();
    if (previous === undefined || previous === host || query.host !== null) return null;
    if (!this.#onlineHosts().includes(previous)) return null;
    const once = { ...query, follow: false };
    const output = await this.#readFrom(view, once, previous, cursor).catch(() => null);
    return output !== null && output.bytes.length > 0 ? output : null;
  }

  async #readOrWait(
    view: VmView,
    query: LogQuery,
    host: HostId | null,
    cursor: Cursor,
  ): Promise<Output> {
    let problem: string | null = null;
    try {
      if (host !== null) return await this.#readFrom(view, query, host, cursor);
    } catch (error) {
      const failure = asHoldfastError(error, 'internal');
      if (!query.follow) throw failure;
      problem = failure.message;
    }
    await pause(this.#context.clock, retryMs);
    return { host, bytes: noPayload, cursor: formatCursor(cursor), remainingBytes: 0, problem };
  }

  async #readFrom(view: VmView, query: LogQuery, host: HostId, cursor: Cursor): Promise<Output> {
    const { source, lines, follow } = query;
    const request = { vm: view.vm, source, lines, from: cursor.get(host) ?? null, wait: follow };
    const { body, payload } = await this.#rpc.call(host, 'console.log', request);
    const next = formatCursor(advance(cursor, host, body.next));
    const { remainingBytes } = body;
    return { host, bytes: payload, cursor: next, remainingBytes, problem: null };
  }
}

function noLog(name: string, skippedHosts: readonly HostId[]): HoldfastError {
  if (skippedHosts.length > 0) {
    const others = `not asked (unreachable): ${skippedHosts.join(', ')}`;
    const hint = advise`Run ${action('GET /v1/hosts')} to see their state and version.`;
    return new HoldfastError('unreachable', `Found no log of VM ${name}; ${others}`, { hint });
  }
  const why = 'it has not been started, or its host has rebooted since';
  return new HoldfastError('not-running', `VM ${name} has no log: ${why}`, {
    hint: advise`Start it with ${action('POST /v1/vms/:vm/start', { vm: name })}.`,
  });
}

/** The first entry is the host that was read last. */
type Cursor = ReadonlyMap<HostId, LogPosition>;

const prefix = 'v1';

function advance(cursor: Cursor, host: HostId, position: LogPosition): Cursor {
  return new Map([[host, position], ...[...cursor].filter(([other]) => other !== host)]);
}

function formatCursor(cursor: Cursor): string {
  const entries = [...cursor].map(([host, { file, offset }]) => `${host}:${file}:${offset}`);
  return [prefix, ...entries].join(',');
}

function parseCursor(text: string): Cursor {
  const [version, ...entries] = text.split(',');
  if (version !== prefix) throw invalid();
  return new Map(
    entries.map((entry) => {
      const [, host, file, offset] = /^([\w.-]+):(\d{1,15}):(\d{1,15})$/.exec(entry) ?? [];
      if (host === undefined) throw invalid();
      return [hostId(host), { file: Number(file), offset: Number(offset) }];
    }),
  );
}

function invalid(): HoldfastError {
  return new HoldfastError('bad-request', 'The cursor is not valid', {
    hint: 'Pass the cursor of the previous reply unchanged, or none.',
  });
}
