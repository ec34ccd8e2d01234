// Opens the web UI of a demo that is kept.

import { createClient } from '../../api/client/client.ts';
import type { DemoHost } from './cluster.ts';
import type { Reporter } from './reporter.ts';

/** Turns remote access on, and returns a one-time login link. Null if that fails, as when another program has the port:
 * the cluster is of use without it. */
export async function loginLink(host: DemoHost, reporter: Reporter): Promise<string | null> {
  const client = createClient([host.socket]);
  try {
    await client.call('PUT /v1/cluster/remote-access', { body: { enabled: true } });
    return (await client.call('POST /v1/login-links')).url;
  } catch (error) {
    reporter.say(`The web UI is not available: ${(error as Error).message}`);
    return null;
  }
}
