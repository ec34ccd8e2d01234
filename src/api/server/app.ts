// The Fastify application without its routes: admission, validation, error replies and keep-alives.

import fastify, { type FastifyInstance, type FastifyReply } from 'fastify';
import { HoldfastError } from '../../model/errors.ts';
import { capitalised } from '../../model/text/state-words.ts';
import type { Log } from '../../ports/log.ts';
import type { ErrorReply } from '../../schema/common.ts';
import { compileCheck, type Problem, problemsText } from '../../schema/problems.ts';
import { tokenOf } from './access/callers.ts';
import { isOwnUpgrade } from './console-upgrade.ts';
import { assertHeadersSupported } from './conventions/headers.ts';
import { errorReply } from './error-replies.ts';
import { createFailureLog } from './failure-log.ts';
import { parseJsonExactly } from './json-body.ts';
import { Admission } from './load/admission.ts';
import { turns } from './turns.ts';

export type App = FastifyInstance;

export const maxBodyBytes = 256 * 1024;
/** Enough for the names of ten thousand VMs in a URL. */
export const maxHeaderBytes = 1024 * 1024;

/** More than the replies of one pass, so that a flood of connections waits in the lanes, and not in the kernel. */
const acceptsPerBudget = 64;

export function createApp(log: Log, keepAliveMs = 5000): App {
  const app = fastify({
    bodyLimit: maxBodyBytes,
    http: { maxHeaderSize: maxHeaderBytes, shouldUpgradeCallback: isOwnUpgrade },
    routerOptions: { maxParamLength: 256 },
    // A path that the router refuses, because it is malformed or too long, bypasses the error handler.
    frameworkErrors: (error, _request, reply) =>
      void answer(reply, error.statusCode ?? 400, {
        code: 'bad-request',
        message: error.message,
        todo: '',
      }),
  });
  app.decorate('admission', new Admission());
  app.addHook('onRequest', (request, { raw }, done) => app.admission.admit(request, raw, done));
  // Node accepts one connection in each pass, and the kernel's queue of the others knows no priorities.
  app.server.on('connection', () => turns.budget.skipPass(acceptsPerBudget));
  parseJsonExactly(app);
  app.decorateRequest('user', {
    getter() {
      return tokenOf(this)?.user ?? null;
    },
  });
  app.addHook('preValidation', async (request) => assertHeadersSupported(request));
  app.setValidatorCompiler(({ schema }) => {
    const check = compileCheck(schema);
    return (value: unknown) => {
      const problems = check(value);
      if (problems.length === 0) return { value };
      const { path, rule: problem } = problems[0] as Problem;
      const details = problem ? ({ kind: 'invalid-field', path, problem } as const) : undefined;
      const text = `${capitalised(problemsText(problems))}.`;
      return { error: new HoldfastError('bad-request', text, { details }) };
    };
  });
  app.setSerializerCompiler(() => (value) => JSON.stringify(value));
  const logFailure = createFailureLog(log);
  app.setErrorHandler((error, request, reply) => {
    const { status, body } = errorReply(error);
    if (status >= 500) logFailure(request, error);
    return answer(reply, status, body);
  });
  app.setNotFoundHandler((request, reply) =>
    answer(reply, 404, {
      code: 'bad-request',
      message: `There is no ${request.method} ${request.url} in this API.`,
      todo: 'Check that the client and the daemon are of the same release.',
      details: { kind: 'unknown-route' },
    }),
  );
  // Sends `102 Processing`: creating a thick disk may take hours, and a guest may be slow to shut down.
  app.addHook('onRequest', async (request, { raw }) => {
    if (request.method === 'GET' && !request.routeOptions.config.route?.isSlow) return;
    const beat = setInterval(() => {
      if (!raw.headersSent) raw.writeProcessing();
    }, keepAliveMs);
    raw.once('close', () => clearInterval(beat));
  });
  // Commands without options may come without a body.
  app.addHook('preValidation', async (request) => {
    request.body ??= {};
  });

  return app;
}

function answer(reply: FastifyReply, status: number, body: ErrorReply): FastifyReply {
  return reply.code(status).type('application/json; charset=utf-8').send(JSON.stringify(body));
}
