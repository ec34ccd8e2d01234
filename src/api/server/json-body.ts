// Parses JSON request bodies, in slices: `JSON.parse` can take most of a second for the largest. A body that parsing would
// change is refused: one that is not UTF-8, or has a number that would be rounded. So is one with a huge object.
//
// Fastify's parser with a reviver that sees each number's source would hold the control thread for 0.6 s per MiB, and the
// body of a plan may have 4 MiB.

import { isUtf8 } from 'node:buffer';
import { errorCodes, type FastifyInstance, type FastifyRequest } from 'fastify';
import { HoldfastError } from '../../model/errors.ts';
import { inexactNumber } from '../../model/text/exact-json.ts';
import { inSlices, type Work } from '../../ports/slices.ts';
import { turns } from './turns.ts';

/** No request needs as many, and an object with far more takes long to check. */
export const maxKeysPerObject = 4096;

export function parseJsonExactly(app: FastifyInstance): void {
  const parse = async (request: FastifyRequest, body: Buffer): Promise<unknown> => {
    if (!isUtf8(body)) throw refused('The body is not UTF-8', '');
    if (body.length === 0) throw new errorCodes.FST_ERR_CTP_EMPTY_JSON_BODY();
    const maxKeys = request.routeOptions.config.route?.hasFreeJson ? Infinity : maxKeysPerObject;
    const text = body.toString('utf8').replace(/^\uFEFF/, '');
    return inSlices(turns, parseJson(text, maxKeys)).catch((error: unknown) => {
      throw error instanceof SyntaxError ? new errorCodes.FST_ERR_CTP_INVALID_JSON_BODY() : error;
    });
  };
  app.addContentTypeParser('application/json', { parseAs: 'buffer' }, parse);
}

/** An array or object whose end has not been read yet. */
interface Open {
  readonly value: Record<string | number, unknown>;
  /** The token that ends it. */
  readonly end: string;
  /** In `outer`. */
  readonly key: string | number;
  readonly outer: Open | null;
  count: number;
}

/** It reads only the structure, and leaves strings, numbers and words to `JSON.parse`. Throws `SyntaxError` as that does. */
export function* parseJson(text: string, maxKeys: number): Work<unknown> {
  const tokens = new Tokens(text);
  const root: Open = { value: {}, end: '', key: 0, outer: null, count: 0 };
  // Invalid JSON is reported first, wherever it is.
  let refusal: HoldfastError | null = null;
  let open: Open | null = root;
  for (let step = 1; open !== null; step += 1) {
    if (step % 256 === 0) yield;
    if ((open !== root || root.count > 0) && tokens.skip(open.end)) {
      open = open.outer;
      continue;
    }
    if (open.count > 0 && (open === root || !tokens.skip(','))) throw new SyntaxError();
    const key: string | number = open.end === '}' ? tokens.key() : open.count;
    if (++open.count > maxKeys && open.end === '}')
      throw refused(`An object of the body has more than ${maxKeys} keys`, '');
    const token = tokens.next();
    const value = token === '[' ? [] : token === '{' ? {} : JSON.parse(token);
    if (key === '__proto__' || (key === 'prototype' && open.key === 'constructor'))
      refusal ??= reservedKey();
    else open.value[key] = value;
    if (typeof value === 'number' && String(value) !== token) refusal ??= rounded(token);
    if (token === '[' || token === '{')
      open = { value, end: token === '[' ? ']' : '}', key, outer: open, count: 0 };
  }
  if (refusal !== null) throw refusal;
  return root.value[0];
}

class Tokens {
  /** A string, a number or word, any other character, or nothing at the end. */
  readonly #pattern = /[ \t\n\r]*("[^"\\]*(?:\\.[^"\\]*)*"|[\w.+-]+|.|$)/sy;
  readonly #text: string;
  #ahead = '';

  constructor(text: string) {
    this.#text = text;
    this.next();
  }

  next(): string {
    const token = this.#ahead;
    this.#ahead = this.#pattern.exec(this.#text)?.[1] ?? '';
    return token;
  }

  skip(token: string): boolean {
    return this.#ahead === token && this.next() === token;
  }

  key(): string {
    const key: unknown = JSON.parse(this.next());
    if (typeof key !== 'string' || !this.skip(':')) throw new SyntaxError();
    return key;
  }
}

function rounded(number: string): HoldfastError | null {
  const problem = inexactNumber(number);
  return problem === null ? null : refused(problem, 'Send it as a string.');
}

function reservedKey(): HoldfastError {
  const text = 'The JSON keys `__proto__` and `constructor.prototype` are not allowed';
  return refused(text, 'Rename the key, or send the value as a string.');
}

function refused(text: string, hint: string): HoldfastError {
  return new HoldfastError('bad-request', `${text}.`, { hint });
}
