// The probe port of a real bridge, whose uplink leads to a second bridge. As root, this file's process moves into a
// network namespace of its own.

import { execFileSync } from 'node:child_process';
import koffi from 'koffi';
import { expect, onTestFinished, test } from 'vitest';
import { OwnTap } from '../../../src/platform/linux/tap.ts';
import { decodeProbe, encodeProbe, probeAddress } from '../../../src/qemu/network/probe-frames.ts';
import { openProbeTaps } from '../../../src/qemu/network/probe-taps.ts';
import { patience } from '../../support/guest-conformance.ts';
import { clock, log } from '../../support/guests.ts';
import { until } from './support.ts';

const ip = (...lines) => String(execFileSync('ip', ['-batch', '-'], { input: lines.join('\n') }));
const [own, other, third] = ['h1', 'h2', 'h3'].map((host) => probeAddress('id', host, 'br0'));
const tagType = 0x8100;
const probe = (digit, vlan = 0) => ({ vlan, token: digit.repeat(16) });
const frame = (to, ...args) =>
  encodeProbe(probe(...args), { from: other, to, isBroadcast: true, tagType });

async function station(name, bridge) {
  const tap = await OwnTap.create(name);
  onTestFinished(() => tap.close());
  ip(`link set dev ${name} up master ${bridge}`);
  await until(() => ip(`link show dev ${name}`).includes('LOWER_UP'));
  return tap;
}

test('anything but a whole probe for this host is ignored', () => {
  expect(decodeProbe(frame(own, 'a', 4094), own, tagType)).toEqual(probe('a', 4094));
  expect(decodeProbe(frame(third, 'a'), own, tagType)).toBeNull();
  expect(decodeProbe(frame(own, 'a', 7).subarray(0, 31), own, tagType)).toBeNull();
  expect(decodeProbe(frame(own, 'a').fill(8, 12, 13), own, tagType)).toBeNull();
});

test.runIf(process.getuid() === 0)(
  'a port takes its probes only from the uplink, and follows its bridge',
  { timeout: patience },
  async () => {
    const newNetworkNamespace = 0x40000000;
    expect(koffi.load('libc.so.6').func('int unshare(int flags)')(newNetworkNamespace)).toBe(0);
    ip(
      'link add br0 up type bridge',
      'link add switch up type bridge',
      'link add name cable up master br0 type veth peer name port',
      'link set port up master switch',
    );
    const [guest, remote] = [await station('guest', 'br0'), await station('remote', 'switch')];
    const ports = await openProbeTaps({ clusterId: 'id', host: 'h1', clock, log });
    const untilReady = (vlans) => until(() => ports.vlansOf('br0').join() === vlans);
    // The bridge filters no VLANs, so no guest can use VLAN 20 here.
    ports.want(new Map([['br0', [0, 20]]]));
    await untilReady('0');

    guest.write(frame(own, 'a'));
    for (let count = 0; count < 5000; count++) remote.write(frame(third, 'b'));
    remote.write(frame(own, 'c'));
    remote.write(frame(own, 'd', 20));
    expect(ports.receive('br0')).toEqual({
      frames: [probe('c'), probe('d', 20)],
      isComplete: true,
    });
    for (let count = 0; count < 5000; count++) remote.write(frame(own, 'e'));
    expect(ports.receive('br0').isComplete).toBe(false);

    ip('link del br0', 'link add br0 up type bridge');
    await untilReady('');
    ip('link set cable master br0');
    await untilReady('0');
    ports.send('br0', 'h2', probe('f'), false);
    const buffer = Buffer.alloc(64);
    const arrived = [];
    while (remote.read(buffer) > 0) arrived.push(decodeProbe(buffer, other, tagType));
    expect(arrived).toContainEqual(probe('f'));

    expect(ports.mtuOf('br0')).toBe(1500);
    const lengthOf = (mtu) => {
      ports.send('br0', 'h2', { ...probe('a'), mtu }, false);
      const lengths = [];
      const large = Buffer.alloc(2048);
      for (let length = remote.read(large); length > 0; length = remote.read(large))
        if (decodeProbe(large, other, tagType) !== null) lengths.push(length);
      return lengths;
    };
    expect(lengthOf(1500)).toEqual([1514]);
    ip('link set port mtu 1400');
    expect([lengthOf(1500), lengthOf(1400)]).toEqual([[], [1414]]);

    ports.want(new Map());
    await until(() => !ip('link show').includes('hfprobe'));
  },
);
