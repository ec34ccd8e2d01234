// The bridge, the tunnel and the rules of a private network, in the real kernel. As root, this file's process moves into a
// network namespace of its own, and is the host. Other namespaces stand for a guest and for further machines.

import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import koffi from 'koffi';
import { expect, onTestFinished, test } from 'vitest';
import { privateMtu, tunnelPort, vniOf } from '../../../src/model/network/private-networks.ts';
import { privatePortGroup } from '../../../src/qemu/network/private/isolation.ts';
import { openPrivateBridges } from '../../../src/qemu/network/private/private-bridges.ts';
import { patience } from '../../support/guest-conformance.ts';
import { clock, log } from '../../support/guests.ts';
import { until } from './support.ts';

const [bridge, tunnel] = ['hfn0123456789ab', 'hfx0123456789ab'];
const networks = [{ bridge, vni: vniOf(bridge) }];

function machine(prefix: readonly string[] = []) {
  const command = (line: string) => [...prefix, ...line.split(' ')] as [string, ...string[]];
  const run = (line: string, input = '') =>
    String(execFileSync(command(line)[0], command(line).slice(1), { input }));
  return {
    run,
    ip: (...lines: string[]) => run('ip -batch -', lines.join('\n')),
    /** Resolves with the output, also if no answer comes. */
    ping: (options: string) =>
      new Promise<string>((resolve) => {
        const [program, ...args] = command(`ping -c 1 -W 0.3 ${options}`);
        execFile(program, args, (_, stdout) => resolve(stdout));
      }),
  };
}
type Machine = ReturnType<typeof machine>;
const host = machine();

const answer = ', 1 received';
const reaches = (from: Machine, options: string) =>
  expect.poll(() => from.ping(options), { timeout: patience }).toContain(answer);

const tunnelLink = () => JSON.parse(host.run(`ip -json -details link show dev ${tunnel}`))[0];

/** Compares the settings, because only newer kernels send from the upper end of the range, and only for few flows. */
function expectAcceptedSourcePorts(): void {
  const { low, high } = tunnelLink().linkinfo.info_data.port_range;
  expect(host.run('nft list ruleset')).toContain(`udp sport ${low}-${high} `);
  expect(high).toBeLessThan(1024);
}

/** A namespace whose `eth0` is cabled to the host's `port`. It ends with its input. */
async function cabled(port: string, address: string): Promise<Machine> {
  const holder = spawn('unshare', ['--net', 'sh', '-c', 'echo; exec cat']);
  onTestFinished(() => void holder.stdin.end());
  await once(holder.stdout, 'data');
  host.ip(`link add ${port} up type veth peer name eth0 netns ${holder.pid}`);
  const other = machine(['nsenter', `--net=/proc/${holder.pid}/ns/net`]);
  other.ip(`addr add ${address} dev eth0`, 'link set eth0 up');
  return other;
}

test.runIf(process.getuid?.() === 0)(
  'a private bridge leads to the members and nowhere else, and is kept as it is wanted',
  { timeout: 2 * patience },
  async () => {
    const newNetworkNamespace = 0x40000000;
    expect(koffi.load('libc.so.6').func('int unshare(int)')(newNetworkNamespace)).toBe(0);
    const peer = await cabled('storage', '192.0.2.2/24');
    host.ip('addr add 192.0.2.1/24 dev storage', 'link add hfnffffffffffff type bridge');
    const peerTunnel = (ports: string) =>
      peer.ip(
        `link add vx up type vxlan id ${vniOf(bridge)} remote 192.0.2.1 dstport ${tunnelPort} srcport ${ports}`,
        'addr add 10.0.0.2/24 dev vx',
      );
    peerTunnel('512 1023');
    // What release 0.6.0 has left: a tunnel with a source port that no host accepts.
    host.ip(
      `link add ${tunnel} mtu ${privateMtu} type vxlan id ${vniOf(bridge)} local 192.0.2.1 dstport ${tunnelPort} srcport 512 1024`,
    );
    const bridges = await openPrivateBridges({ owner: 'h1', clock, log });
    onTestFinished(() => bridges.stop());
    const want = (peers: string[], own = '192.0.2.1') => bridges.want({ networks, own, peers });
    const floods = (to: string) => host.run('bridge fdb show').includes(`${tunnel} dst ${to} `);
    want(['192.0.2.2']);
    await until(() => floods('192.0.2.2'));
    expectAcceptedSourcePorts();
    const guest = await cabled('hfguest', '10.0.0.1/24');
    host.ip(`link set hfguest group ${privatePortGroup} master ${bridge}`);

    // The path has an MTU of 1500: a full packet is fragmented, or its sender is told the size that fits.
    await reaches(guest, '-M dont -s 1472 10.0.0.2');
    expect(await guest.ping('-M do -s 1472 10.0.0.2')).toContain('mtu = 1450');

    const [{ address }] = JSON.parse(host.run(`ip -json link show dev ${bridge}`));
    guest.ip('route add 192.0.2.1 dev eth0', `neigh add 192.0.2.1 lladdr ${address} dev eth0`);
    const delivered = () => host.run('nstat -asz IcmpInEchos').match(/IcmpInEchos +(\d+)/)?.[1];
    host.ip('route add default via 192.0.2.2');
    await guest.ping('192.0.2.1');
    expect(delivered()).toBe('0');
    expect(host.ip(`addr show dev ${bridge}`, `addr show dev ${tunnel}`)).not.toContain('inet');

    peer.ip('link delete vx');
    peerTunnel('32768 61000');
    expect(await peer.ping('10.0.0.1')).not.toContain(answer);
    peer.ip('link delete vx');
    peerTunnel('512 1023');
    await reaches(peer, '10.0.0.1');

    // A guest on an ordinary bridge, and what its host forwards of it.
    const outsider = await cabled('hfoutsider', '192.0.2.66/24');
    const observer = await cabled('observer', '192.0.2.2/24');
    host.ip(
      'link add br0 up type bridge',
      'link set hfoutsider master br0',
      'link set observer master br0',
    );
    await reaches(outsider, '192.0.2.2');
    for (const [index, port] of [tunnelPort, tunnelPort + 1].entries())
      outsider.run('bash', `echo ${index} > /dev/udp/192.0.2.2/${port}`);
    await reaches(outsider, '192.0.2.2');
    expect(observer.run('nstat -asz UdpNoPorts')).toMatch(/UdpNoPorts +1 /);

    want(['192.0.2.3']);
    await until(() => floods('192.0.2.3') && !floods('192.0.2.2'));
    const received = () =>
      JSON.parse(host.run(`ip -json -s link show dev ${tunnel}`))[0].stats64.rx;
    const before = received();
    await peer.ping('10.0.0.1');
    expect(received()).toEqual(before);

    want(['192.0.2.2']);
    await reaches(guest, '10.0.0.2');
    peer.ip('link set vx down');
    host.run('nft flush ruleset');
    // Nothing here waits, so the daemon cannot restore its tables.
    const beforeStranger = received();
    const header = `\\x08\\0\\0\\0${vniOf(bridge).toString(16).padStart(6, '0').replace(/../g, '\\x$&')}\\0`;
    peer.run('bash', `printf '${header}%060d' 2 > /dev/udp/192.0.2.1/${tunnelPort}`);
    expect(received()).toEqual(beforeStranger);
    peer.ip('link set vx up');
    host.ip(`link delete ${tunnel}`);
    await reaches(guest, '10.0.0.2');
    await until(() => host.run('nft list tables').includes('holdfast_private'));

    host.ip('addr add 192.0.2.11/24 dev storage');
    want(['192.0.2.2'], '192.0.2.11');
    await until(
      () =>
        host.ip('link show').includes(tunnel) &&
        floods('192.0.2.2') &&
        host.run('ip -details link show').includes('local 192.0.2.11'),
    );

    // It stays for its guest, and a bridge that another daemon has made stays for good.
    bridges.want({ networks: [], own: '192.0.2.11', peers: ['192.0.2.4'] });
    await until(() => floods('192.0.2.4'));
    host.ip('link delete hfguest');
    await until(() => host.run('nft list tables') === '');
    expect(host.ip('link show').match(/hf\w+/g)).toEqual(['hfnffffffffffff', 'hfoutsider']);
    expect(bridges.problem()).toBeNull();
  },
);
