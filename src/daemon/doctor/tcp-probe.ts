// Times a TCP handshake. The kernel at the other end answers it, so the time is the network's and not a daemon's. A
// refusal takes one round trip, too.

import { lookup } from 'node:dns/promises';
import { connect } from 'node:net';
import type { Address } from '../../model/address.ts';

export type Handshake =
  | { readonly outcome: 'accepted' | 'refused'; readonly roundTripMs: number }
  | { readonly outcome: 'silent'; readonly why: string };

/** Lets TCP repeat a lost SYN once. */
const timeoutMs = 2000;

/** Returns the last outcome, with the shortest time of `count` handshakes: a busy machine only adds to it. */
export async function probeTcp({ host, port }: Address, count = 1): Promise<Handshake> {
  const found = await lookup(host).catch(() => null);
  if (found === null) return { outcome: 'silent', why: `${host} cannot be resolved` };
  const timesMs: number[] = [];
  for (;;) {
    const result = await handshake({ host: found.address, port });
    if (result.outcome === 'silent') return result;
    timesMs.push(result.roundTripMs);
    if (timesMs.length >= count) return { ...result, roundTripMs: Math.min(...timesMs) };
  }
}

function handshake(address: Address): Promise<Handshake> {
  return new Promise((resolve) => {
    const beganMs = performance.now();
    const socket = connect({ ...address, timeout: timeoutMs });
    const end = (result: Handshake): void => {
      socket.destroy();
      resolve(result);
    };
    const answered = (outcome: 'accepted' | 'refused'): void =>
      end({ outcome, roundTripMs: performance.now() - beganMs });
    const silent = (why: string): void => end({ outcome: 'silent', why });
    socket.once('connect', () => answered('accepted'));
    socket.once('timeout', () => silent(`no answer within ${timeoutMs / 1000} s`));
    socket.on('error', ({ code, message }: NodeJS.ErrnoException) => {
      if (code === 'ECONNREFUSED') answered('refused');
      else silent(code === 'EHOSTUNREACH' || code === 'ENETUNREACH' ? 'no route to it' : message);
    });
  });
}
