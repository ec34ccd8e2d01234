// Parses JSON request bodies. A body that parsing would change is refused: one that is not UTF-8, or has a number that
// would be rounded. So is one with a huge object.

import { isUtf8 } from 'node:buffer';
import type { FastifyInstance } from 'fastify';
import { HoldfastError } from '../../model/errors.ts';
import { isJson } from '../../model/primitives/is-json.ts';
import { inexactNumber } from '../../model/text/exact-json.ts';

/** No request needs as many, and an object with far more takes a second to parse and to check. */
export const maxKeysPerObject = 4096;

export function parseJsonExactly(app: FastifyInstance): void {
  const parse = app.getDefaultJsonParser('error', 'error');
  app.addContentTypeParser<Buffer>(
    'application/json',
    { parseAs: 'buffer' },
    (request, body, done) => {
      if (!isUtf8(body)) return done(refused('The body is not UTF-8', ''));
      if (!request.routeOptions.config.route?.hasFreeJson && hasHugeObject(body))
        return done(refused(`An object of the body has more than ${maxKeysPerObject} keys`, ''));
      const text = body.toString('utf8');
      void parse(request, text, (error, value: unknown) => {
        // Fastify reports keys that could poison a prototype as invalid JSON.
        if (error !== null) return done(isJson(text) ? reservedKey() : error);
        const problem = inexactNumber(text);
        done(problem === null ? null : refused(problem, 'Send it as a string.'), value);
      });
    },
  );
}

const [quote, backslash, colon, openBrace, closeBrace] = Buffer.from('"\\:{}');

/** It need not be right for invalid JSON. */
function hasHugeObject(json: Buffer): boolean {
  const outer: number[] = [];
  let keys = 0;
  let isInText = false;
  for (let at = 0; at < json.length; at += 1) {
    const byte = json[at];
    if (byte === quote) isInText = !isInText;
    else if (isInText) at += Number(byte === backslash);
    else if (byte === colon && ++keys > maxKeysPerObject) return true;
    else if (byte === closeBrace) keys = outer.pop() ?? 0;
    else if (byte === openBrace) {
      outer.push(keys);
      keys = 0;
    }
  }
  return false;
}

function reservedKey(): HoldfastError {
  const text = 'The JSON keys `__proto__` and `constructor.prototype` are not allowed';
  return refused(text, 'Rename the key, or send the value as a string.');
}

function refused(text: string, hint: string): HoldfastError {
  return new HoldfastError('bad-request', `${text}.`, { hint });
}
