// The client call that gives a host a new key and certificate.

import type { RotatedCertificateReply } from '../../schema/cluster/certificate.ts';
import type { ApiClient } from './client.ts';

export function rotateCertificate(
  client: ApiClient,
  host: string,
): Promise<RotatedCertificateReply> {
  return client.command('POST', `/v1/hosts/${encodeURIComponent(host)}/certificate/rotate`, {});
}
