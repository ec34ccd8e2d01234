// Network checks through the forwarded port of a user-mode card. QEMU accepts a connection before it asks the guest, so
// only its table of connections tells whether the guest has accepted too. The table also proves that the port is QEMU's.

import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PortForward } from '../../model/vm/nic.ts';
import { checkLimits, type NetworkCheck } from '../../model/vm/service-checks.ts';
import type { CheckOutcome } from '../../ports/hypervisor/service-checks.ts';
import { type QmpClient, textOf } from '../qmp/qmp.ts';
import { httpGet } from './connection.ts';

const pollMs = 50;
const acceptedState = /ESTABLISHED|CLOSE_WAIT/;

/** The descriptors of the forward's sockets in this state. */
async function socketsOf(qmp: QmpClient, forward: PortForward, state: RegExp): Promise<string[]> {
  const table = await qmp.execute('human-monitor-command', { 'command-line': 'info usernet' });
  return textOf(table, '')
    .split('\n')
    .flatMap((line) => {
      const [kind = '', fd = '', , hostPort, , guestPort] = line.trim().split(/\s+/);
      const isOurs =
        Number(hostPort) === forward.hostPort && Number(guestPort) === forward.guestPort;
      return isOurs && kind.startsWith('TCP') && state.test(kind) ? fd : [];
    });
}

export async function checkForwarded(
  { kind, path }: NetworkCheck,
  forward: PortForward,
  qmp: QmpClient,
): Promise<CheckOutcome> {
  const { hostAddress, hostPort: port } = forward;
  if ((await socketsOf(qmp, forward, /HOST_FORWARD/)).length === 0) {
    return { kind: 'unknown', why: `QEMU does not forward port ${port}` };
  }
  const earlier = kind === 'tcp' ? await socketsOf(qmp, forward, acceptedState) : [];
  const host = hostAddress === '0.0.0.0' ? '127.0.0.1' : hostAddress;
  const signal = AbortSignal.timeout(checkLimits.timeoutMs);
  const socket = connect({ host, port, allowHalfOpen: true }).on('error', () => {});
  try {
    await once(socket, 'connect', { signal });
    if (kind === 'http') return await httpGet(socket, `${host}:${port}`, path, signal);
    for (;;) {
      await sleep(pollMs, undefined, { signal });
      const hasEnded = socket.readableEnded || socket.destroyed;
      const accepted = await socketsOf(qmp, forward, acceptedState);
      if (socket.bytesRead > 0 || accepted.some((fd) => !earlier.includes(fd)))
        return { kind: 'passed' };
      if (hasEnded) return { kind: 'failed', why: 'connection refused' };
    }
  } finally {
    socket.destroy();
  }
}
