// The client call that copies the key of the cluster CA to more hosts.

import type { CaKeyShareReply } from '../../schema/cluster/ca-key.ts';
import type { ApiClient } from './client.ts';

/** Without hosts, the daemon chooses them. */
export function shareCaKey(client: ApiClient, hosts: readonly string[]): Promise<CaKeyShareReply> {
  return client.command('POST', '/v1/cluster/ca-key/share', hosts.length === 0 ? {} : { hosts });
}
