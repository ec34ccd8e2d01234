// Calls on file descriptors that Node lacks, and that threads need: a descriptor is all that they can pass to each other.

import { closeSync, fchmodSync } from 'node:fs';
import type { Server, Socket } from 'node:net';
import { getSystemErrorName } from 'node:util';
import koffi from 'koffi';

const libc = koffi.load('libc.so.6');
const fcntl = libc.func('int fcntl(int fd, int command, int argument)');
const socket = libc.func('int socket(int domain, int type, int protocol)');
const bind = libc.func('int bind(int fd, const void *address, unsigned int length)');
const prlimit = libc.func('int prlimit(int pid, int resource, const void *wanted, void *present)');

/** F_DUPFD_CLOEXEC */
const duplicateCommand = 1030;
const rlimitNofile = 7;
const afUnix = 1;
/** SOCK_STREAM | SOCK_CLOEXEC */
const streamType = 1 | 0o2000000;
const addressBytes = 110;

function checked(result: number, call: string): number {
  if (result >= 0) return result;
  const code = getSystemErrorName(-koffi.errno());
  throw Object.assign(new Error(`${call} ${code}`), { code });
}

/** Undefined once it is closed. Node has no public way to the descriptor. */
export function descriptorOf(socket: Socket | Server): number | undefined {
  return (socket as { _handle?: { fd: number } | null })._handle?.fd;
}

/** Returns a second descriptor of the same open file, which no child process inherits. */
export function duplicate(descriptor: number): number {
  return checked(fcntl(descriptor, duplicateCommand, 0), 'dup');
}

/** Returns a Unix socket whose file has mode 0600 from its creation on. Linux gives the file the mode of the unbound
 * socket, so this needs no umask, which all threads share. */
export function bindPrivateSocket(path: string): number {
  const address = Buffer.alloc(addressBytes);
  new Uint16Array(address.buffer, address.byteOffset, 1)[0] = afUnix;
  address.write(path, 2);
  const descriptor = checked(socket(afUnix, streamType, 0), 'socket');
  try {
    fchmodSync(descriptor, 0o600);
    checked(bind(descriptor, address, addressBytes), 'bind');
    return descriptor;
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
}

/** Null if the process is gone or another user's. Unlike reading `/proc`, this takes no descriptor. */
export function descriptorLimits(
  pid: number,
): { readonly soft: number; readonly hard: number } | null {
  const limits = new BigUint64Array(2);
  if (prlimit(pid, rlimitNofile, null, limits) !== 0) return null;
  return { soft: Number(limits[0]), hard: Number(limits[1]) };
}
