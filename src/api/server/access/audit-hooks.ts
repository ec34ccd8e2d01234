// Reports each request that may change something to the audit log, whether it came over HTTPS or the Unix socket.

import { userInfo } from 'node:os';
import type { FastifyRequest } from 'fastify';
import type { Access } from '../../../manager/access/access.ts';
import type { AuditedVm, AuditKind } from '../../../manager/access/audit.ts';
import type { Manager } from '../../../manager/api.ts';
import type { AuditRecord } from '../../../model/events.ts';
import { valueOr } from '../../../model/primitives/value-or.ts';
import type { App } from '../app.ts';
import { workAfterReply } from '../conventions/task-replies.ts';
import { errorReply } from '../error-replies.ts';
import { loginText, requestText } from './audit-text.ts';
import { isLocal, sourceOf, tokenOf } from './callers.ts';

/** Only these are copied from a body or query, and each flag that is set: any other key may hold a secret. */
const recordedKeys =
  'name user group project role enabled host site address port vm disk on to force boot policy protected program path image profile required ejected vms disks issuer clientId bindDn baseDn dryRun live discardWrites lostBytes fingerprint without disruptive pullPower identity removalLock action select expiresInMs keepMs'.split(
    ' ',
  );
const maxTextLength = 200;

function kindOf(request: FastifyRequest): AuditKind | null {
  if (request.is404 || request.method === 'HEAD') return null;
  const { audit, role } = request.routeOptions.config.route ?? {};
  if (audit === 'login') return audit;
  if (tokenOf(request) === null && !isLocal(request)) return null;
  if (audit === 'console' || audit === 'upload' || audit === 'download') return audit;
  if (audit === 'none' || request.method === 'GET') return null;
  return role === 'viewer' ? 'account' : 'change';
}

export function addAuditHooks(
  app: App,
  access: Access,
  manager: Pick<Manager, 'vm'>,
  host: string,
): void {
  const localCaller = `${socketOwner()} on ${host}`;
  const namedParams = new WeakMap<FastifyRequest, Record<string, string>>();
  const vms = new WeakMap<FastifyRequest, AuditedVm | undefined>();
  const sources = new WeakMap<FastifyRequest, string>();
  const errors = new WeakMap<FastifyRequest, string>();
  const validated = new WeakSet<FastifyRequest>();

  function record(request: FastifyRequest, result: string, isAccepted = false): void {
    const kind = kindOf(request);
    const { route } = request.routeOptions.config;
    if (kind === null || route === undefined) return;
    const token = tokenOf(request);
    // Such a login has neither succeeded nor failed yet.
    if (kind === 'login' && token === null && ['ok', 'code-required'].includes(result)) return;
    const fields = validated.has(request) ? fieldsOf(request) : {};
    // The name in a failed login is recorded only if it is a user's: it may be a password in the wrong field.
    const claimed = kind === 'login' ? access.users.claimedBy(String(fields['user'] ?? '')) : null;
    const entry: AuditRecord = {
      user: token?.user ?? claimed?.name ?? null,
      userId: token?.userId ?? null,
      tokenId: token?.id ?? null,
      source: sources.get(request) ?? sourceOf(request),
      method: request.method,
      path: recordable(request.url.replace(/\?.*/s, '')),
      fields: kind === 'login' ? {} : fields,
      result,
    };
    const vm = vms.get(request) ?? vmOf(request, fields, manager);
    const params = namedParams.get(request) ?? paramsOf(request, vm, access);
    const who = token === null ? localCaller : `${token.user} at ${entry.source}`;
    const named = withNames(fields, vm, access);
    const text =
      kind === 'login'
        ? loginText(entry, validated.has(request) && 'enrol' in (request.body as object))
        : requestText(who, { route, params, fields: named, result, isAccepted });
    access.audit(kind, entry, text, vm);
  }

  // The address is gone once the client has disconnected, but the request goes on.
  app.addHook('preParsing', async (request) => void sources.set(request, sourceOf(request)));
  app.addHook('preHandler', async (request) => {
    if (request.validationError === undefined) validated.add(request);
    // A VM that is removed or renamed cannot be found afterwards, and one that is created not before.
    if (kindOf(request) !== null) {
      vms.set(request, vmOf(request, {}, manager));
      namedParams.set(request, paramsOf(request, vms.get(request), access));
    }
    // A reply that stays open is recorded when it begins, and again if it is refused.
    const { route } = request.routeOptions.config;
    if (route?.isUpgrade || route?.stream || route?.audit === 'download') record(request, 'opened');
  });
  app.addHook('onError', async (request, _reply, error) => {
    errors.set(request, errorReply(error).body.code);
  });
  app.addHook('onSend', async (request, reply) => {
    const work = workAfterReply.get(request);
    const result = errors.get(request) ?? (work === undefined ? 'ok' : 'opened');
    record(request, result, reply.statusCode === 202);
    void work?.then(
      () => record(request, 'ok'),
      (error: Error) => record(request, errorReply(error).body.code),
    );
  });
}

/** The daemon's user. Nobody else but root can open the socket. */
function socketOwner(): string {
  return valueOr(() => userInfo().username, `uid ${process.getuid?.()}`);
}

/** A user may give a whole token where its id is expected. */
function recordable(text: string): string {
  return text.replace(/(holdfast-api-v1\.\w*)[^/]*/g, '$1').slice(0, maxTextLength);
}

function paramsOf(
  request: FastifyRequest,
  vm: AuditedVm | undefined,
  access: Access,
): Record<string, string> {
  const given = Object.entries(request.params as Record<string, string>);
  return withNames(
    Object.fromEntries(given.map(([key, value]) => [key, recordable(value)])),
    vm,
    access,
  );
}

/** Programs and the web UI give VMs and users by their ids. */
function withNames<Values extends AuditRecord['fields']>(
  values: Values,
  vm: AuditedVm | undefined,
  { users }: Access,
): Values {
  const user = users.byId(String(values['user'] ?? ''));
  return {
    ...values,
    ...(vm && values['vm'] === vm.vm && { vm: vm.vmName }),
    ...(user && { user: user.name }),
  };
}

/** The existing VM that the path names, or else the recorded fields. */
function vmOf(
  request: FastifyRequest,
  fields: AuditRecord['fields'],
  manager: Pick<Manager, 'vm'>,
): AuditedVm | undefined {
  const inFields = fields[request.routeOptions.config.route?.audit === 'creation' ? 'name' : 'vm'];
  const nameOrId = (request.params as { vm?: string } | undefined)?.vm ?? inFields;
  if (typeof nameOrId !== 'string') return undefined;
  try {
    const { id, name } = manager.vm(nameOrId);
    return { vm: id, vmName: name };
  } catch {
    return undefined;
  }
}

function fieldsOf({ query, body, routeOptions }: FastifyRequest): AuditRecord['fields'] {
  const fields: Record<string, string | number | boolean> = {};
  // Only what a schema has checked is the request's meaning.
  const { schema } = routeOptions;
  const given = (schema?.body === undefined ? schema?.querystring && query : body) ?? {};
  const isSet = ([, value]: [string, unknown]): boolean =>
    value === true || (value === 'true' && given === query);
  const flags = Object.entries(given)
    .filter(isSet)
    .map(([key]) => key);
  for (const key of [...recordedKeys, ...flags]) {
    const value = (given as Record<string, unknown>)[key];
    if (typeof value === 'string') fields[key] = value.slice(0, maxTextLength);
    if (typeof value === 'number' || typeof value === 'boolean') fields[key] = value;
  }
  return fields;
}
