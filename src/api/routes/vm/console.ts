// Routes for a VM's logs, serial console and display (docs/operating/console.md).
// The serial console needs no connection of its own: its output is the followed log, and its input is posted.

import { closed } from '../../../schema/common.ts';
import {
  ConsoleInputSchema,
  ConsoleQuerySchema,
  ConsoleReplySchema,
  LogQuerySchema,
  LogReplySchema,
} from '../../../schema/vm/console.ts';
import type { RouteTable } from '../route.ts';

const socketDetails =
  'Once the WebSocket is open, an error closes it with 4000 plus the HTTP status as the code. A message has at most 64 KiB.';

export const consoleRoutes = {
  'GET /v1/vms/:vm/logs': {
    role: 'operator',
    members: 'checked',
    summary: "Read a page of a VM's log.",
    details:
      'A serial console is a loop over this route with `follow=true` and `cursor`, plus one `console/input` request at a time.',
    query: LogQuerySchema,
    reply: LogReplySchema,
    isLongPoll: true,
  },
  'GET /v1/vms/:vm/console': {
    role: 'operator',
    members: 'checked',
    summary: 'Check that the serial console or the display can be used now.',
    details:
      'The console routes fail with `not-running` (the VM is off, paused or starting, or has no log), `unreachable` (its host is down), `conflict` (the guest has no such device), `timeout` (the guest does not read its input) or `no-capacity` (too many open consoles).',
    query: ConsoleQuerySchema,
    reply: ConsoleReplySchema,
  },
  'POST /v1/vms/:vm/console/input': {
    role: 'operator',
    members: 'checked',
    checks: { temporary: 'skip' },
    summary: 'Send input to the serial console.',
    details: 'The reply comes when the serial port has received the bytes.',
    operationId: 'sendVmConsoleInput',
    body: ConsoleInputSchema,
    audit: 'console',
  },
  'GET /v1/vms/:vm/screenshot': {
    role: 'operator',
    members: 'checked',
    summary: 'Take a screenshot of the display.',
    reply: '`image/png`',
  },
  'GET /v1/vms/:vm/vnc': {
    role: 'operator',
    members: 'checked',
    summary: 'Connect to the display.',
    details: 'Send `Connection: Upgrade` and `Upgrade: rfb`.',
    isUpgrade: true,
    reply: 'status 101, then raw RFB in both directions (not WebSocket)',
    audit: 'console',
  },
  'GET /v1/vms/:vm/console/websocket': {
    role: 'operator',
    members: 'checked',
    summary: 'Connect a browser to the serial console.',
    details: `It follows the VM through restarts and migrations. ${socketDetails}`,
    query: closed({ lines: LogQuerySchema.properties.lines }),
    isUpgrade: true,
    reply:
      'a WebSocket: output and input as binary messages, and `{host, power, problem}` as a text message whenever that changes',
    audit: 'console',
  },
  'GET /v1/vms/:vm/vnc/websocket': {
    role: 'operator',
    members: 'checked',
    summary: 'Connect a browser to the display.',
    details: socketDetails,
    isUpgrade: true,
    reply: 'a WebSocket with RFB in binary messages',
    audit: 'console',
  },
} satisfies RouteTable;
