// A bridge in a network namespace of the test's own, with taps that the test writes and reads as a guest would. The kernel
// has forwarded a frame when its write returns.

import { execFileSync } from 'node:child_process';
import koffi from 'koffi';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { OwnTap } from '../../../../src/platform/linux/tap.ts';
import { PacketFilter } from '../../../../src/qemu/network/filter/packet-filter.ts';
import { SilentLog } from '../../../support/silent-log.ts';
import { frame } from './frames.ts';

export const isRoot = process.getuid() === 0;

export const run = (line, ...more) => {
  const [program, ...args] = line.split(' ');
  return execFileSync(program, [...args, ...more], { encoding: 'utf8' });
};

/** `a` and `b` are guests, and `wire` is the uplink. */
export const ports = {
  a: { guest: 'hfan', tap: 'hfan0', mac: '52:48:00:00:00:0a' },
  b: { guest: 'hfbn', tap: 'hfbn0', mac: '52:48:00:00:00:0b' },
  wire: { tap: 'wire', mac: '52:48:00:00:00:ee' },
};

export function useSegment() {
  beforeAll(() => {
    if (!isRoot) return;
    const libc = koffi.load('libc.so.6');
    const newNetworkNamespace = 0x40000000;
    expect(libc.func('int unshare(int flags)')(newNetworkNamespace)).toBe(0);
    run('ip link add br0 up type bridge mcast_snooping 0');
  });
  beforeAll(async () => {
    for (const port of isRoot ? Object.values(ports) : []) {
      port.device = await OwnTap.create(port.tap);
      run(`ip link set ${port.tap} addrgenmode none`);
      run(`ip link set ${port.tap} master br0 up`);
    }
  });
  afterAll(() => Promise.all(Object.values(ports).map(({ device }) => device?.close())));
}

/** The frames that have arrived at the port. */
export function received({ device }) {
  const frames = [];
  const buffer = Buffer.alloc(2048);
  for (let length = device.read(buffer); length > 0; length = device.read(buffer))
    frames.push(Buffer.from(buffer.subarray(0, length)));
  return frames;
}

/** Whether a frame that is sent at one port arrives at the other. */
export function passes(from, to, payload, { source = from.mac, destination = to.mac } = {}) {
  const sent = frame(source, destination, payload);
  received(to);
  from.device.write(sent);
  return received(to).some((one) => one.equals(sent));
}

/** The filter of a daemon that has just started. `recovery` gets it, and names the running guests' ports. */
export async function daemon(recovery = async () => {}) {
  const filter = new PacketFilter('/run/test', new SilentLog());
  onTestFinished(async () => {
    await filter.close();
    run('nft flush ruleset');
  });
  await filter.probe();
  const adopted = Promise.resolve().then(() => recovery(filter));
  filter.adopt(new Promise((resolve) => setImmediate(resolve)));
  await adopted;
  return filter;
}

export const give = (filter, { guest, tap, mac }, rules, { isNew = true } = {}) =>
  filter.set(guest, rules === null ? [] : [{ tap, mac, rules }], isNew ? [tap] : []);
