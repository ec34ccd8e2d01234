// Measures what address filters and firewalls cost: the throughput between two ports of a bridge, the time to attach the
// taps of many guests, and the gap after `nft flush ruleset`. It runs in a network namespace of its own, and judges nothing.
//
// Usage: make bench-firewall ARGS="[throughput] [attach] [gap] [--repetitions 5] [--seconds 2] [--guests 200]"

import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { Semaphore } from '../src/model/primitives/semaphore.ts';
import type { PortRules } from '../src/model/vm/port-rules.ts';
import { OwnTap } from '../src/platform/linux/tap.ts';
import { PacketFilter } from '../src/qemu/network/filter/packet-filter.ts';
import { attachTap } from '../src/qemu/network/taps.ts';
import { SilentLog } from '../test/support/silent-log.ts';
import { spread } from './harness/statistics.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    repetitions: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '2' },
    guests: { type: 'string', default: '200' },
  },
});
const repetitions = Number(values.repetitions);
/** As many as a host launches at once in a failover. */
const launchesAtOnce = 16;
const ruleCount = 50;
const iperfPort = 5201;
/** Both ends share one core. Otherwise the result depends on where the scheduler puts them. */
const iperf = ['taskset', '--cpu-list', '0', 'iperf3'];

const sh = (script: string): string => execFileSync('sh', ['-ec', script], { encoding: 'utf8' });
const macOf = (index: number): string =>
  `5248${index.toString(16).padStart(8, '0')}`.replace(/(..)(?!$)/g, '$1:');
const addressOf = (index: number): string => `10.0.${index >> 8}.${index & 255}`;

/** Half of the rules are for each direction, and only the last of each allows the benchmark's connection. */
function rulesOf(index: number): PortRules {
  const rules = Array.from({ length: ruleCount }, (_, number) => ({
    direction: number % 2 === 0 ? ('in' as const) : ('out' as const),
    action: 'allow' as const,
    protocol: 'tcp' as const,
    ports: [String(number >= ruleCount - 2 ? iperfPort : 1000 + number)],
    addresses: ['10.0.0.0/16'],
    counter: number.toString(16),
  }));
  return {
    filter: 'ip',
    addresses: [addressOf(index)],
    firewall: { in: 'drop', out: 'drop', rules },
  };
}

const filter = new PacketFilter('/run/bench', new SilentLog());
const tapOf = (index: number): string => `hf${index}n0`;

function setRules(index: number, isOn: boolean): Promise<void> {
  const port = { tap: tapOf(index), mac: macOf(index), rules: rulesOf(index) };
  return filter.set(`hf${index}n`, isOn ? [port] : [], [port.tap]);
}

/** A namespace at a veth port. Returns the arguments of nsenter, and the function that ends it. */
async function addEnd(index: number): Promise<{ enter: string[]; end: () => void }> {
  const holder = spawn('unshare', ['--net', 'sh', '-c', 'echo; exec cat']);
  await once(holder.stdout, 'data');
  const enter = ['--net', '--target', String(holder.pid)];
  sh(`ip link add ${tapOf(index)} type veth peer eth0 address ${macOf(index)} netns ${holder.pid}
    ip link set ${tapOf(index)} master br0 up
    nsenter ${enter.join(' ')} sh -ec 'ip address add ${addressOf(index)}/16 dev eth0; ip link set eth0 up'`);
  return { enter, end: () => void holder.stdin.end() };
}

async function throughput(): Promise<void> {
  const [client, server] = [await addEnd(1), await addEnd(2)];
  const gigabits = async (isOn: boolean): Promise<number> => {
    await Promise.all([setRules(1, isOn), setRules(2, isOn)]);
    const listener = spawn('nsenter', [
      ...server.enter,
      ...iperf,
      '--server',
      '--one-off',
      '--forceflush',
    ]);
    await once(listener.stdout, 'data');
    const ended = once(listener, 'exit');
    const args = [
      ...client.enter,
      ...iperf,
      '--json',
      '--time',
      values.seconds,
      '--client',
      addressOf(2),
    ];
    const { stdout } = await promisify(execFile)('nsenter', args);
    await ended;
    return JSON.parse(stdout).end.sum_received.bits_per_second / 1e9;
  };
  console.log(
    `TCP between two ports, each with the filter and ${ruleCount} rules (goal: 0.9 of that without)`,
  );
  for (const [name, segments] of [
    ['with segmentation offload', 65_535],
    ['in packets of 1500 bytes', 1],
  ]) {
    sh(`nsenter ${client.enter.join(' ')} ip link set eth0 gso_max_segs ${segments}`);
    const [without, ratios]: [number[], number[]] = [[], []];
    for (let round = 0; round < repetitions; round += 1) {
      const plain = await gigabits(false);
      without.push(plain);
      ratios.push((await gigabits(true)) / plain);
    }
    console.log(`  ${name}: ${spread(ratios)} times ${spread(without)} Gbit/s`);
  }
  await Promise.all([setRules(1, false), setRules(2, false)]);
  sh(`ip link delete ${tapOf(1)}; ip link delete ${tapOf(2)}`);
  client.end();
  server.end();
}

const guests = Array.from({ length: Number(values.guests) }, (_, index) => index + 10);

/** The seconds until all taps are up, and `then` runs with them. */
async function attachAll(isOn: boolean, then = async (): Promise<void> => {}): Promise<number> {
  const taps = await Promise.all(guests.map((index) => OwnTap.create(tapOf(index))));
  const launches = new Semaphore(launchesAtOnce);
  const startMs = performance.now();
  const launch = async (index: number): Promise<void> => {
    await setRules(index, isOn);
    await attachTap({ name: tapOf(index), bridge: 'br0', hasAddressFilter: isOn });
  };
  await Promise.all(guests.map((index) => launches.run(() => launch(index))));
  const seconds = (performance.now() - startMs) / 1000;
  await then();
  await Promise.all([
    ...guests.map((index) => setRules(index, false)),
    ...taps.map((tap) => tap.close()),
  ]);
  return seconds;
}

async function attach(): Promise<void> {
  const [without, added]: [number[], number[]] = [[], []];
  for (let round = 0; round < repetitions; round += 1) {
    const plain = await attachAll(false);
    without.push(plain);
    added.push((await attachAll(true)) - plain);
  }
  console.log(`Attaching the taps of ${guests.length} guests (goal: the rules add at most 0.5 s)`);
  console.log(`  the rules add ${spread(added)} s to ${spread(without)} s`);
}

async function gap(): Promise<void> {
  // The longest name and address make the longest rules, and those are restored last.
  const watched = 0xffff;
  const [from, to] = [await OwnTap.create(tapOf(watched)), await OwnTap.create('wire')];
  for (const name of [tapOf(watched), 'wire']) await attachTap({ name, bridge: 'br0' });
  await setRules(watched, true);
  // RARP from the card's own address always passes, and from another never.
  const passes = (mac: string): boolean => {
    const frame = Buffer.from(
      `ffffffffffff${mac.replaceAll(':', '')}8035${'00'.repeat(46)}`,
      'hex',
    );
    const buffer = Buffer.alloc(frame.length);
    from.write(frame);
    let hasArrived = false;
    while (to.read(buffer) > 0) hasArrived ||= buffer.equals(frame);
    return hasArrived;
  };
  const msWhile = async (holds: () => boolean): Promise<number> => {
    const startMs = performance.now();
    while (holds()) await sleep(2);
    return performance.now() - startMs;
  };
  const measure = async (count: number): Promise<void> => {
    const [open, closed]: [number[], number[]] = [[], []];
    for (let round = 0; round < repetitions; round += 1) {
      await sleep(1000 + Math.random() * 100);
      sh('nft flush ruleset');
      open.push(await msWhile(() => passes(macOf(2))));
      closed.push(await msWhile(() => !passes(macOf(watched))));
    }
    console.log(
      `  ${count} with rules: unfiltered for ${spread(open)} ms, then cut off for ${spread(closed)} ms`,
    );
  };
  console.log('Guests after `nft flush ruleset`');
  await measure(1);
  await attachAll(true, () => measure(guests.length + 1));
}

sh('ip link add br0 up type bridge');
// As on a host without Docker. The file exists only with br_netfilter.
sh('for one in /proc/sys/net/bridge/bridge-nf-call-*; do [ ! -e "$one" ] || echo 0 >"$one"; done');
await filter.probe();
for (const [name, part] of Object.entries({ throughput, attach, gap }))
  if (positionals.length === 0 || positionals.includes(name)) await part();
await filter.close();
