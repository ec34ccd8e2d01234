// Drives every operation of the OpenAPI document with valid, nearly valid and invalid requests. None may get status 500
// or hang, a refused one changes nothing, and each reply fits the document. Each operation gets a valid request and one
// of another kind. `SEEDS=n` runs n seeds from `SEED`, with two requests of each kind.

import { text } from 'node:stream/consumers';
import type { InjectOptions } from 'fastify';
import { expect, it } from 'vitest';
import { isLongRun, seedCount } from '../../../support/effort.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';
import { settle } from '../served-cluster.ts';
import { RouteWorld } from './route-world.ts';
import { fits, oddTexts, type Schema, Values } from './schema-values.ts';

interface Described {
  readonly content?: Record<string, { readonly schema?: Schema } | undefined>;
}

interface Operation {
  readonly method: string;
  readonly path: string;
  readonly operationId: string;
  readonly parameters?: readonly {
    readonly in: 'path' | 'query' | 'header';
    readonly name: string;
    readonly required?: boolean;
    readonly schema: Schema;
  }[];
  readonly requestBody?: Described;
  readonly responses: Record<string, Described | undefined>;
}

/** `odd` is valid, with extreme numbers and texts that name nothing. */
type Kind = 'valid' | 'odd' | 'nearly valid' | 'invalid';

const kinds: readonly Kind[] = ['valid', 'odd', 'nearly valid', 'invalid'];
const jsonType = 'application/json';
const firstSeed = Number(process.env['SEED'] ?? 1);

const kindsFor = (random: SeededRandom): readonly Kind[] =>
  isLongRun ? [...kinds, ...kinds] : ['valid', random.pick(kinds.slice(1))];

async function operationsOf({ app }: RouteWorld): Promise<Operation[]> {
  const { body } = await app.inject('/v1/openapi.json');
  const { components } = JSON.parse(body);
  function resolve(_key: string, value: { $ref?: string } | null): unknown {
    if (typeof value?.$ref !== 'string') return value;
    const [group = '', name = ''] = value.$ref.split('/').slice(2);
    return JSON.parse(JSON.stringify(components[group][name]), resolve);
  }
  const paths: Record<string, Record<string, Operation>> = JSON.parse(body, resolve).paths;
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, one]) => ({ ...one, path, method })),
  );
}

function requestOf(operation: Operation, kind: Kind, values: Values, random: SeededRandom) {
  const { method, path, parameters = [], requestBody } = operation;
  const oddness = kind === 'odd' ? 0.3 : 0;
  const schema = requestBody?.content?.[jsonType]?.schema;
  const isWrong = kind === 'nearly valid' || kind === 'invalid';
  const spoilsBody = isWrong && schema !== undefined && random.chance(0.8);
  const spoiled = isWrong && !spoilsBody && parameters.length > 0 ? random.pick(parameters) : null;
  const query = new URLSearchParams();
  const headers: Record<string, string> = {};
  let url = path;
  for (const parameter of parameters) {
    const { name, required = false } = parameter;
    if (parameter !== spoiled && !required && random.chance(kind === 'valid' ? 0.85 : 0.6))
      continue;
    const value = String(
      parameter === spoiled ? random.pick(oddTexts) : values.valid(parameter.schema, name, oddness),
    ).replace(/\p{Surrogate}/gu, '');
    if (parameter.in === 'path') url = url.replace(`{${name}}`, encodeURIComponent(value));
    if (parameter.in === 'header') headers[name] = value.replace(/[^ -~]/g, '?');
    if (parameter.in === 'query') query.append(name, value);
    if (parameter === spoiled && kind === 'invalid') query.append(name, value);
  }
  const request = { method, url: query.size === 0 ? url : `${url}?${query.toString()}`, headers };
  if (schema === undefined) return { request, mustFail: false };
  const valid = values.valid(schema, '', oddness);

  const wrong = kind === 'invalid' ? values.odd() : values.spoiled(valid);
  // The simulator takes every new VM's disks for blank, and would report a running clone's data as corrupt.
  const keepCloneOff = (key: string, value: unknown) =>
    path.endsWith('/clone') && key === 'start' && value === true ? false : value;
  const whole = JSON.stringify(spoilsBody ? wrong : valid, keepCloneOff);
  const isCut = spoilsBody && kind === 'invalid' && random.chance(0.3);
  headers['content-type'] = jsonType;
  return {
    request: { ...request, payload: isCut ? `{"a":${whole}` : whole },
    mustFail: isCut || !fits(schema, JSON.parse(whole) ?? {}),
  };
}

/** Reads the reply, or hangs up on one that stays open. */
async function exchange({ app }: RouteWorld, request: object) {
  const reply = await app.inject({ ...(request as InjectOptions), payloadAsStream: true });
  const [type = ''] = String(reply.headers['content-type']).split(';');
  const isOpen = ['text/event-stream', 'application/x-ndjson'].includes(type);
  if (isOpen) reply.raw.res.emit('close');
  return { status: reply.statusCode, type, isOpen, body: isOpen ? '' : await text(reply.stream()) };
}

/** Resolves with whether the request has succeeded. */
async function check(world: RouteWorld, operation: Operation, kind: Kind, random: SeededRandom) {
  const values = new Values(random, await world.prepare(operation.path));
  const { request, mustFail } = requestOf(operation, kind, values, random);
  const isBrowser = operation.path === '/v1/browser-session' || random.chance(0.3);
  const remote = {
    remoteAddress: `127.0.1.${random.below(250)}`,
    headers: { ...request.headers, ...world.login(isBrowser) },
  };
  const sent = kind === 'valid' || random.chance(0.7) ? { ...request, ...remote } : request;
  const before = await world.state();
  const { status, type, isOpen, body } = await settle(world.cluster, exchange(world, sent)).catch(
    (cause) => Promise.reject(new Error(JSON.stringify(request), { cause })),
  );
  const what = `${kind} ${JSON.stringify(request).slice(0, 1500)}: ${status} ${body.slice(0, 500)}`;
  expect.soft(status, what).not.toBe(500);
  if (mustFail) expect.soft(Math.floor(status / 100), what).toBe(4);
  const { responses } = operation;
  const described = responses[status] ?? (status >= 400 ? responses['default'] : undefined);
  expect.soft(Object.keys(described?.content ?? {}), what).toContain(type);
  const schema = described?.content?.[type]?.schema;
  if (schema !== undefined) expect.soft(fits(schema, JSON.parse(body)), what).toBe(true);
  // Status 504 says that the outcome is unknown.
  const isUnchanged = operation.method === 'get' || (status >= 400 && status !== 504);
  if (isUnchanged) expect.soft(await world.state(), what).toEqual(before);
  else {
    await world.cluster.run(isOpen ? 1000 : 100);
    await world.restore();
  }
  return status < 400;
}

it.each(Array.from({ length: seedCount(1) }, (_, index) => firstSeed + index))(
  'answers any request to any operation as the document says (seed %i)',
  async (seed) => {
    const world = await RouteWorld.start(seed);
    const random = new SeededRandom(seed);
    const operations = await operationsOf(world);
    expect(new Set(operations.map(({ operationId }) => operationId)).size).toBe(operations.length);
    // The removal of a host cannot be undone, so it comes last.
    const rank = ({ path }: Operation) => (path === '/v1/hosts/{host}' ? 1 : random.next());
    // An OVA is compressed in real time, in which its task would time out on virtual time.
    const shuffled = operations
      .filter(({ path }) => path !== '/v1/vms/{vm}/ova')
      .map((one) => [rank(one), one] as const)
      .sort(([a], [b]) => a - b)
      .map(([, one]) => one);
    const succeeded = new Set<Operation>();
    for (const operation of shuffled) {
      for (const kind of kindsFor(random)) {
        if (await check(world, operation, kind, random)) succeeded.add(operation);
      }
      if (/imports|migrat|cancel/.test(operation.path)) await world.restore();
    }
    // Requests that are all refused would prove little.
    expect(succeeded.size).toBeGreaterThan(operations.length * 0.6);
  },
);
