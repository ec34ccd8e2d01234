// The limits of the API, for docs/reference/sizes.md.

import { routeList } from '../../src/api/routes/route-list.ts';
import {
  maxConnections,
  maxConnectionsPerAddress,
} from '../../src/api/server/access/connections.ts';
import { maxRequestsPerUser } from '../../src/api/server/access/guard.ts';
import { serverLimits } from '../../src/api/server/access/https-listener.ts';
import { maxWaiting } from '../../src/api/server/access/pipelining.ts';
import { maxBodyBytes } from '../../src/api/server/app.ts';
import { maxSecretBodyBytes } from '../../src/api/server/bind.ts';
import { maxKeysPerObject } from '../../src/api/server/json-body.ts';
import { queueLimits } from '../../src/api/server/load/request-queue.ts';
import { maxUnsentBytes } from '../../src/api/server/monitoring/event-stream.ts';
import { maxSockets, maxSocketsPerUser } from '../../src/api/server/vm/open-consoles.ts';
import { taskLimits } from '../../src/model/operations/task.ts';
import { formatDuration, formatSize } from '../../src/model/quantities.ts';
import { accessLimits } from '../../src/model/settings/access.ts';
import { ldapLimits } from '../../src/model/settings/ldap.ts';
import { signInLimits } from '../../src/model/settings/sign-in.ts';
import { maxPendingHashes } from '../../src/platform/secrets.ts';
import { code, table } from './markdown.ts';

const always = {
  'The keys of one object in a body': `${maxKeysPerObject}, except in the values of metadata`,
  'Any other body': `${formatSize(maxBodyBytes)}, or ${formatSize(maxSecretBodyBytes)} with a password. More is refused with status 413.`,
  'An upload over NBD': 'The size of its disk',
  'An event stream': `A client that falls ${formatSize(maxUnsentBytes)} behind is disconnected.`,
  'Requests that wait for their turn': `${queueLimits.maxPerLane} of one user for one route, for ${formatDuration(queueLimits.maxWaitMs)} each. Others are [refused with status 429](../operating/api.md#an-overloaded-host).`,
  'Ended tasks': `The last ${taskLimits.maxEnded} of each host, for ${formatDuration(taskLimits.keepMs)}`,
  '`Prefer: respond-async`': `Refused with status 429 while the host has ${taskLimits.maxAsync} tasks in progress`,
  Users: `${accessLimits.maxUsers} local ones, and ${signInLimits.maxExternalUsers} with single sign-on or LDAP`,
  'Tokens and logins': `${accessLimits.maxTokens}, and ${accessLimits.maxTokensPerUser} for one user. A revoked one counts until it expires. The last ${accessLimits.maxTokensPerUser} are for local users.`,
};

const overHttps = {
  'Login attempts': `${accessLimits.loginsPerAddressPerMinute} a minute from one address, and ${accessLimits.loginsPerUserPerMinute} for one name`,
  'LDAP logins': `As many attempts again, and ${ldapLimits.maxOpenLogins} at a time`,
  'Steps of single sign-on': `${signInLimits.ssoStepsPerAddressPerMinute} a minute from one address, and ${signInLimits.maxOpenSsoSteps} at a time`,
  'Password checks': `One at a time, and ${maxPendingHashes} pending`,
  'New tokens and login links': `${accessLimits.credentialsPerUserPerMinute} a minute for a user who is not an admin`,
  Connections: `${maxConnections}, and ${maxConnectionsPerAddress} from one address. At a limit, the oldest one on which nobody has signed in is closed.`,
  'Open requests and streams': `${maxRequestsPerUser} for one user, and as many power actions`,
  'Pipelined requests': `Answered in turn; ${maxWaiting} may wait on a connection`,
  'A handshake': formatDuration(serverLimits.handshakeTimeout),
  Headers: `${formatSize(serverLimits.maxHeaderSize)}, within ${formatDuration(serverLimits.headersTimeout)}`,
  'The arrival of a whole request': formatDuration(serverLimits.requestTimeout),
  'Consoles in browsers': `${maxSockets}, and ${maxSocketsPerUser} for one user`,
};

export function apiLimitsSection(): string[] {
  const bodies = routeList.flatMap(({ key, maxBodyBytes: bytes }) =>
    bytes === undefined ? [] : [[`The body of ${code(key)}`, formatSize(bytes)]],
  );
  return [
    '## API',
    table(['Item', 'Limit'], [...bodies, ...Object.entries(always)]),
    'Over HTTPS, each host also has these limits:',
    table(['Item', 'Limit'], Object.entries(overHttps)),
    "Behind a proxy, all clients have the proxy's address, in these limits and in the audit log.",
  ];
}
