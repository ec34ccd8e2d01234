// Real guests on a private network, across hosts whose storage network carries its VXLAN.
//
// @coveredBy test/machine/qemu/private-bridges.test.ts
// @coveredBy test/virtual/cluster/networks/private-networks.test.ts

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { addressOf, inHost } from '../../src/lab/infra/namespaces.ts';
import { run } from '../../src/lab/program.ts';
import { datagram, everybody, type Sender } from './support/frames.ts';
import { patiently, type Talker, talkingLab } from './support/talking-lab.ts';

// In the subnet of the lab's ordinary bridge, so that a leak in either direction would be delivered.
const cards = {
  web: { mac: '52:54:00:00:00:10', ip: '192.0.2.10' },
  db: { mac: '52:54:00:00:00:11', ip: '192.0.2.11' },
};

test.runIf(process.getuid?.() === 0)(
  'guests reach each other and nothing else, through a migration, repairs, a failover and a test of their backups',
  { timeout: 900_000 },
  async ({ signal }) => {
    const lab = await talkingLab(signal, {});
    const { cli, api, client, cluster } = lab;
    const on = (host: string, line: string) =>
      run([...inHost(cluster.lab.id, host), ...line.split(' ')]);
    const ownLinks = async (host: string) => (await on(host, 'ip link')).match(/hf[ntx]\w+(?=:)/g);
    const { bridge } = await api('POST /v1/private-networks', { body: { name: 'backend' } });

    async function started(name: keyof typeof cards, host: string): Promise<Talker> {
      const { mac, ip } = cards[name];
      const guest = await lab.guest(
        name,
        `--disk 8MiB --nic private=backend,mac=${mac} --ip ${ip}/24`,
      );
      await cli(`vm start ${name} --on ${host}`);
      await guest.reports(`address ${ip}`);
      return guest;
    }
    const [web, db] = await Promise.all([started('web', 'h1'), started('db', 'h2')]);
    let texts = 0;
    async function says(from: Talker, to: Talker): Promise<void> {
      const text = `text${++texts}`;
      await from.tell(`say 7001 ${text}`);
      await to.reports(`heard ${text}`);
    }
    await db.tell('watch eth0', 'accept 7001');
    await db.reports('listening 7001');
    await web.tell(`connect 7001 ${cards.db.ip}`);
    await web.reports('connected 7001');
    await says(web, db);

    const hosts = await Promise.all(['h1', 'h2'].map(lab.stationOn));
    const [{ address: mac }] = JSON.parse(await on('h1', `ip -json link show dev ${bridge}`));
    const targets: Sender[] = [
      { ...everybody, ip: '255.255.255.255' },
      ...['192.0.2.1', '192.0.2.254', addressOf('storage', 0)].map((ip) => ({ mac, ip })),
    ];
    await web.tell(...targets.map((to) => `frame eth0 ${datagram(cards.web, to, 9001, 'out')}`));
    await db.reports('heard out');
    await client.tell(`send 9001 ${everybody.ip} in`);
    for (const station of hosts) await station.reports('heard in');
    await says(web, db);
    expect([client, ...hosts].filter((one) => one.has('out'))).toEqual([]);
    expect(db.has('in')).toBe(false);

    const settings = `ipv4/conf/${bridge}/rp_filter`;
    expect(await on('h1', `cat /proc/sys/net/${settings}`)).toContain('1');

    await cli('vm migrate db --to h3');
    await says(web, db);
    await says(db, web);

    await on('h1', `ip link delete ${bridge}`);
    await says(web, db);
    await expect(cli('private-network remove backend')).rejects.toThrow('is used by VM db');

    // Two copies with the addresses of the originals reach each other, and the originals hear nothing of them.
    const repository = join(lab.folder, 'backups');
    for (const name of ['web', 'db']) await cli(`backup create ${name} --to ${repository}`);
    const body = { repository, vms: ['web', 'db'], holdMs: 600_000 };
    const { id } = await api('POST /v1/backups/group-test', { body });
    const progress = async () => JSON.stringify(await api('GET /v1/tasks/:id', { id }));
    await expect.poll(progress, patiently).toContain('2 of 2 passed; keeping');
    const copies = (await api('GET /v1/vms')).filter(({ name }) => name.startsWith('test-'));
    const copyOf = (name: string) =>
      lab.talkerOf(copies.find((one) => one.name.startsWith(`test-${name}-`))?.name ?? '');
    const [webCopy, dbCopy] = await Promise.all([copyOf('web'), copyOf('db')]);
    await webCopy.reports(`address ${cards.web.ip}`);
    await dbCopy.reports(`address ${cards.db.ip}`);
    await dbCopy.tell('watch eth0', 'accept 7001');
    await dbCopy.reports('listening 7001');
    await webCopy.tell(`connect 7001 ${cards.db.ip}`);
    await webCopy.reports('connected 7001');
    await webCopy.tell(`frame eth0 ${datagram(cards.web, cards.db, 9001, 'copy')}`);
    await dbCopy.reports('heard copy');
    await says(webCopy, dbCopy);
    await says(web, db);
    expect(db.has('copy')).toBe(false);
    await cli(`task cancel ${id}`);
    await expect.poll(() => ownLinks('h2'), patiently).toHaveLength(2);

    await lab.untilProtected('db');
    await lab.cutPower('h3');
    await expect.poll(async () => (await lab.vmOf('db')).host, patiently).toMatch(/h[12]/);
    await db.reports(`address ${cards.db.ip}`, 2);
    await web.tell(`connect 80 ${cards.db.ip}`);
    await web.reports('connected 80');

    for (const name of ['web', 'db']) {
      await cli(`vm stop ${name} --force`);
      await api('PATCH /v1/vms/:vm', { vm: name, body: { nics: { nic0: null } } });
    }
    await cli('private-network remove backend');
    await expect.poll(() => ownLinks('h1'), patiently).toBeNull();
    expect(lab.daemonExits).toEqual([]);
  },
);
