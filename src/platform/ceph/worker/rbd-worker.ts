// The Ceph worker: a child process of the daemon that makes all calls into librados and librbd for one storage.

import { asHoldfastError } from '../../../model/errors.ts';
import { type Reply, type Request, type Setup, timeoutCodeOf } from '../calls.ts';
import { Service } from './service.ts';

async function answer(service: Service, { id, name, args, deadlineMs }: Request): Promise<Reply> {
  try {
    const call = service.until(deadlineMs)[name] as (...args: unknown[]) => Promise<unknown>;
    return { id, value: await call(...args) };
  } catch (error) {
    const { code, message } = asHoldfastError(error, 'internal');
    return { id, code: code === 'timeout' ? timeoutCodeOf(name) : code, message };
  }
}

let service: Service | null = null;
process.on('message', (message: Setup | Request) => {
  if (service === null) service = new Service(message as Setup);
  else void answer(service, message as Request).then((reply) => process.send?.(reply));
});
process.send?.('started');
// An ordinary exit would wait for the threads, which may be blocked.
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
process.on('error', () => process.kill(process.pid, 'SIGKILL'));
// Signals to the daemon's process group are for the daemon, which may still need this process while it stops.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined);
