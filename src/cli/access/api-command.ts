// `holdfast api get PATH`: a raw request, with the context or the login of any other command.

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { text as readAll } from 'node:stream/consumers';
import { Command, InvalidArgumentError } from '@commander-js/extra-typings';
import { admittedResponse, parseReply } from '../../api/client/exchange.ts';
import { request } from '../../api/client/remote/transport.ts';
import { UsageError } from '../shell/failure.ts';
import { resultText } from '../shell/formats.ts';
import type { Session } from '../shell/session.ts';

/** Streams have a keep-alive every 5 s. */
const silenceMs = 30_000;

export function apiCommands(session: Session): Command {
  const api = new Command('api')
    .description('Make a raw request to the HTTP API')
    .examples('holdfast api get /v1/cluster');
  api
    .command('get')
    .description('Send a GET request, and print the reply')
    .argument('<route>', 'path and query of the request', pathArgument)
    .examples("holdfast api get '/v1/objects?problems=true'")
    .action(async (path) => {
      const { io } = session;
      const socketPath = await (await session.client()).answeringSocket();
      const response = await admittedResponse(async () => {
        const call = request({ socketPath, path, agent: false, signal: io.closed });
        call.setTimeout(silenceMs, () => call.destroy());
        call.on('error', () => undefined); // `once` and the response report it
        return ((await once(call.end(), 'response')) as [IncomingMessage])[0];
      });
      const type = response.headers['content-type'] ?? '';
      if (type.startsWith('application/json')) {
        const reply = parseReply(response.statusCode ?? 0, await readAll(response));
        return session.print(reply, () => resultText('json', reply));
      }
      if (!type.startsWith('text/')) {
        response.destroy();
        throw new UsageError(`The reply is ${type}, which is not text.`, '');
      }
      try {
        for await (const part of response.setEncoding('utf8')) io.out(part as string);
      } catch (error) {
        if (!io.closed.aborted) throw error;
      }
    });
  return api;
}

function pathArgument(text: string): string {
  if (/^\/[!-~]*$/.test(text)) return text;
  throw new InvalidArgumentError('Expected a URL-encoded path such as /v1/vms.');
}
