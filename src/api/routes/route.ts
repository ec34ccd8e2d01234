// What the table says about a route. Its key there is its method and path: `POST /v1/vms/:vm/start`.

import type { TObject, TSchema } from 'typebox';
import type { Feature } from '../../model/features.ts';
import type { Role } from '../../model/settings/access.ts';
import type { Mark } from '../../schema/marks.ts';

/** `etag` and `task` are the reply's headers `ETag` and `Holdfast-Task`; the others are headers of the request. */
export type Convention = 'etag' | 'if-match' | 'idempotency-key' | 'task' | 'respond-async';

export interface RouteDefinition {
  /** What a caller needs over HTTPS. `anyone`: no token. */
  readonly role: Role | 'anyone';
  /** A request that gives a field with this mark needs `admin` in place of `role`. */
  readonly adminFor?: Mark;
  /** HTTPS refuses it, whatever the caller's role. */
  readonly isLocalOnly?: true;
  /** Opens the route to the members of projects: to their viewers if `role` is `viewer`, otherwise to their operators.
   * `checked`: each field that its schema marks must name something of theirs. `filtered`: the reply is also narrowed,
   * in reply-filters.ts. `open`: it concerns only the caller's own account, or what the API offers. */
  readonly members?: 'open' | 'checked' | 'filtered';
  /** Any method but GET is refused if `:vm` is a standby VM, a temporary one or a half-imported one. These are the exceptions. */
  readonly checks?: {
    /** `skip`: its content and definition stay as they are, or the manager decides. `unlessSnapshot`: the body may name
     * a snapshot to read. `asBackup`: the refusal speaks of a backup. */
    readonly standby?: 'skip' | 'unlessSnapshot' | 'asBackup';
    /** The route inspects the guest, moves or ends it, or copies data out of it. */
    readonly temporary?: 'skip';
    /** The route is part of the import, removes the VM, or changes nothing. */
    readonly halfImported?: 'skip';
  };
  /** For a route that the last release cannot serve. Leave it out where the manager checks the level,
   * as it does for every task and for what depends on the body. */
  readonly needs?: Feature;

  /** What it does, in one sentence. */
  readonly summary: string;
  readonly details?: string;
  /** For OpenAPI, where the path has no verb, or has it in the middle. */
  readonly operationId?: string;

  /** Only for a path whose parameters are not in `defaultParams` (route-list.ts). */
  readonly params?: TObject;
  readonly query?: TObject;
  /** Absent: a POST takes only `{}`. */
  readonly body?: TSchema;
  readonly maxBodyBytes?: number;
  /** The body holds the user's own JSON, whose objects may have any number of keys. */
  readonly hasFreeJson?: true;
  /** For a body with a password: what a refusal says is expected. The usual one would quote the value. */
  readonly secretBody?: string;

  /** Absent: 200. */
  readonly status?: 201 | 202;
  /** A schema, a list of such, or a description if the handler sends something else than JSON. Absent: `{}`. */
  readonly reply?: TSchema | readonly [TSchema] | string;
  /** The handler sends server-sent `events`, each a `reply`, or `lines` of JSON, of which the first is one. */
  readonly stream?: 'events' | 'lines';
  /** The connection changes to another protocol, with status 101. */
  readonly isUpgrade?: true;
  /** In place of `status` and `reply`: the reply is a task, with status 202, and this is its result. */
  readonly taskResult?: TSchema;

  /** A GET that may take minutes. Like any other method, it gets `102 Processing` meanwhile. */
  readonly isSlow?: true;
  /** It waits for something to report, and so does not count as in progress in the queue of requests. */
  readonly isLongPoll?: true;
  /** It goes before all other requests that wait. */
  readonly isPowerAction?: true;
  readonly supports?: readonly Convention[];
  /** It reads or writes a cluster setting, whose `ETag` is made of these keys of the reply. */
  readonly settingKeys?: readonly string[];
  /** The host remembers the reply, for a retry with the same `Idempotency-Key`. Not for a reply with a token: a host
   * keeps no secret that it has issued. */
  readonly isReplayable?: true;
  /** It may withdraw access. If no host could save that, the reply is an error, although the change is in force. */
  readonly revokes?: true;
  /** Absent: a GET is not recorded, and any other request is a change. `creation`: of the VM in the body's `name`. */
  readonly audit?: 'none' | 'login' | 'console' | 'upload' | 'download' | 'creation';
  /** What an audit event says was done, where the summary's first clause does not serve. In both, `a VM` becomes
   * `VM db` by the parameter `:vm`. `flag` is a recorded key of the body. */
  readonly auditAs?:
    | string
    | { readonly flag: string; readonly ifTrue: string; readonly ifFalse: string };
}

export type RouteTable = Readonly<
  Record<`${'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'} /${string}`, RouteDefinition>
>;
