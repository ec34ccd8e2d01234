// Parses JSON request bodies. A body that parsing would change is refused: one that is not UTF-8, or has a number that
// would be rounded.

import { isUtf8 } from 'node:buffer';
import type { FastifyInstance } from 'fastify';
import { HoldfastError } from '../../model/errors.ts';
import { isJson } from '../../model/primitives/is-json.ts';
import { inexactNumber } from '../../model/text/exact-json.ts';

export function parseJsonExactly(app: FastifyInstance): void {
  const parse = app.getDefaultJsonParser('error', 'error');
  app.addContentTypeParser<Buffer>(
    'application/json',
    { parseAs: 'buffer' },
    (request, body, done) => {
      if (!isUtf8(body)) return done(refused('The body is not UTF-8', ''));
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

function reservedKey(): HoldfastError {
  const text = 'The JSON keys `__proto__` and `constructor.prototype` are not allowed';
  return refused(text, 'Rename the key, or send the value as a string.');
}

function refused(text: string, hint: string): HoldfastError {
  return new HoldfastError('bad-request', `${text}.`, { hint });
}
