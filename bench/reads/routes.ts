// The reading routes of the route table, each with its smallest request.

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import { type Route, routeList } from '../../src/api/routes/route-list.ts';
import { sendRequest } from '../harness/requests.ts';
import { Inputs } from '../stalls/inputs.ts';
import type { Estate } from './estate.ts';
import type { Read } from './read.ts';

/** A question with a body is a POST that any viewer may send, and that leaves no audit record. */
const isReading = ({ method, role, audit }: Route): boolean =>
  method === 'GET' || (role === 'viewer' && audit === 'none');

export function readingRoutes({ names, callers }: Estate): Read[] {
  const values = { ...names, hosts: names['host'], id: names['task'], name: names['vm'] };
  const inputs = new Inputs(
    Object.fromEntries(Object.entries(values).map(([key, value]) => [key, () => value])),
  );
  async function call(route: Route, caller: keyof typeof callers): Promise<void> {
    if (route.stream || route.isUpgrade) throw new Error('not called: its reply does not end');
    const request = sendRequest(route, inputs.smallest(route), callers[caller]);
    const signal = AbortSignal.timeout(300_000);
    const [reply] = (await once(request, 'response', { signal })) as [IncomingMessage];
    if (Number(reply.statusCode) < 400) return finished(reply.resume(), { signal });
    throw new Error(`${reply.statusCode} ${JSON.parse(await text(reply)).message}`);
  }
  return routeList.filter(isReading).flatMap((route): Read[] => {
    const read: Read = { kind: 'route', name: route.key, call: () => call(route, 'admin') };
    // Only a filtered reply takes other work for a member.
    if (route.members !== 'filtered') return [read];
    return [read, { ...read, name: `${route.key} (member)`, call: () => call(route, 'member') }];
  });
}
