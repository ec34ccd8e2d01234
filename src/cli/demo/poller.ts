// A program that polls the guests' HTTP services and prints each answer as a line of JSON. It is a process of its own,
// because it runs in the client's network namespace. It ends when its standard input does.
//
// Usage: node poller.js URL...

import { get } from 'node:http';
import { json } from 'node:stream/consumers';

/** What a guest's service says (guest/http.c), and when it arrived. */
export interface Answer {
  readonly url: string;
  /** In ms since 1970. */
  readonly at: number;
  /** The kernel's boot id. */
  readonly boot: string;
  readonly counter: number;
  readonly counterAtBoot: number;
  readonly intact: boolean;
}

const intervalMs = 100;
const timeoutMs = 2000;

/** Each attempt is a new connection and waits for no earlier one, so TCP's back-off does not lengthen the outage. */
function attempt(url: string): void {
  const ignoreFailure = (): void => undefined;
  get(url, { agent: false, signal: AbortSignal.timeout(timeoutMs) }, (response) => {
    json(response).then((body) => {
      process.stdout.write(`${JSON.stringify({ ...(body as object), url, at: Date.now() })}\n`);
    }, ignoreFailure);
  }).on('error', ignoreFailure);
}

for (const url of process.argv.slice(2)) setInterval(attempt, intervalMs, url);
process.stdin.resume().on('end', () => process.exit(0));
