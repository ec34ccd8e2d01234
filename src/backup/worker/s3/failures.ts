// Turns what an S3 server or the network reports into an error that names the cause.

import type { S3Settings } from '../../../model/backup/backup.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { advise, option } from '../../../model/facts/action.ts';
import type { HttpReply } from '../../../platform/http/client.ts';
import { unusable } from '../store/store.ts';
import { parseXml, textOf } from './xml.ts';

const checkEndpoint = 'Check the endpoint: its scheme, name and port.';

const untrusted = /CERT|SELF_SIGNED|UNABLE_TO_VERIFY/;

/** The server's text is untrusted. */
export const printable = (text: string): string =>
  text
    .replaceAll(/\p{C}+/gu, ' ')
    .slice(0, 200)
    .trim();

const fieldOf = ({ body }: HttpReply, name: string): string =>
  printable(textOf(parseXml(body, /^Error$/), name));

export const codeOf = (response: HttpReply): string => fieldOf(response, 'Code');

export function isTransient(response: HttpReply, mayFailLate = false): boolean {
  if ([408, 429, 500, 502, 503, 504].includes(response.status)) return true;
  const codes =
    /^(InternalError|SlowDown|ServiceUnavailable|RequestTimeout|BadDigest|IncompleteBody|OperationAborted|ConditionalRequestConflict)$/;
  return (response.status >= 400 || mayFailLate) && codes.test(codeOf(response));
}

/** Whether an exchange that has got no reply would fail again. */
export function isPermanent(error: NodeJS.ErrnoException): boolean {
  return error instanceof RangeError || untrusted.test(error.code ?? '');
}

export function notS3(endpoint: string, { status }: HttpReply): HoldfastError {
  return unusable(
    `The endpoint ${endpoint} does not answer as an S3 server (HTTP ${status})`,
    checkEndpoint,
  );
}

export function unreachable(
  endpoint: string,
  { code = '', message }: NodeJS.ErrnoException,
): HoldfastError {
  const subject = `The endpoint ${endpoint}`;
  if (untrusted.test(code)) {
    const hint = advise`Check the endpoint's name and this host's clock, or give its authority with ${option('caCertificate', '--ca-file')}.`;
    return unusable(
      `${subject} has a certificate that is not trusted: ${printable(message)}`,
      hint,
    );
  }
  if (/EPROTO|ERR_SSL/.test(code)) return unusable(`${subject} does not speak TLS`, checkEndpoint);
  const causes: Record<string, string> = {
    ENOTFOUND: 'its name is unknown',
    EAI_AGAIN: 'its name cannot be resolved',
    ECONNREFUSED: 'it refuses the connection',
  };
  const text = `${subject} cannot be reached: ${causes[code] ?? printable(message || code)}`;
  return unusable(text, 'Check the endpoint, and that the server is running.');
}

/** `what` is the request, such as `PUT packs/x`. */
export function refusal(
  { endpoint, region, sessionToken }: S3Settings,
  bucket: string,
  what: string,
  response: HttpReply,
): HoldfastError {
  const [code, message] = [codeOf(response), fieldOf(response, 'Message')];
  const server = `The S3 server ${endpoint}`;
  const wanted =
    fieldOf(response, 'Region') || printable(String(response.headers['x-amz-bucket-region'] ?? ''));
  if (code === 'RequestTimeTooSkewed') {
    const hint = 'Set the clocks of this host, the server and any proxy before it, with NTP.';
    return unusable(`${server} rejects the time of the request, and does not tell its own`, hint);
  }
  // MinIO forgets the access key of a session that has ended.
  if (sessionToken !== undefined && /Token|^InvalidAccessKeyId$/.test(code)) {
    const text = `${server} rejects the temporary credentials, which may have expired (${code})`;
    return unusable(
      text,
      advise`Give the repository new ones with ${option('sessionToken', '--credentials-file')}.`,
    );
  }
  if (code === 'InvalidAccessKeyId') {
    return unusable(`${server} does not know the access key id`, 'Check the credentials.');
  }
  if (code === 'SignatureDoesNotMatch') {
    return unusable(`${server} rejects the secret access key`, 'Check the credentials.');
  }
  if (code === 'NoSuchBucket' || code === 'InvalidBucketName') {
    return unusable(`${server} has no bucket ${bucket}`, 'Check the name, or create the bucket.');
  }
  if (/Redirect|AuthorizationHeaderMalformed|InvalidRegion/.test(code) && wanted !== '') {
    const text = `The bucket ${bucket} is in the region ${wanted}, and was asked for in ${region} at ${endpoint}`;
    return unusable(
      text,
      advise`Use ${option('region', '--region')} ${wanted}, and the endpoint of that region.`,
    );
  }
  if (response.status === 507 || /Quota|StorageFull/.test(code)) {
    const hint = 'Raise its quota, or free space with `holdfast backup prune`.';
    return new HoldfastError('disk-full', `The bucket ${bucket} is full`, { hint });
  }
  if (code === '' && response.status < 500) return notS3(endpoint, response);
  const cause = code === '' ? `HTTP ${response.status}` : `${message} (${code})`;
  const hint =
    response.status === 403
      ? `Check the access key's permissions for the bucket ${bucket}.`
      : 'Check the server, and try again.';
  return unusable(`${server} refuses ${printable(what)}: ${cause}`, hint);
}
