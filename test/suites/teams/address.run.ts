// The cluster address on real kernels and daemons. Times depend on the machine, so they are only printed.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { readConfig } from '../../../src/daemon/config.ts';
import { holdfast } from '../../../src/lab/program.ts';
import { addressLab, clusterIp, clusterUrl, patiently } from './address-lab.ts';

type Lab = Awaited<ReturnType<typeof addressLab>>;

/** curl verifies that the certificate names the address. */
async function untilServed(lab: Lab, url = clusterUrl): Promise<void> {
  const { tls } = await readConfig(lab.cluster.host('h1').configFile);
  const curl = `curl -sS -m 2 --noproxy * --cacert ${tls.ca} -w %{http_code} ${url}/healthz`;
  await expect.poll(() => lab.onClient(...curl.split(' ')), patiently).toMatch(/200$/);
}

it('never has two holders when a daemon is frozen or killed', async ({ signal }) => {
  const lab = await addressLab(signal);
  console.log(await lab.cli(`cluster address set ${clusterIp}/24`));
  for (const fault of ['frozen daemon', 'killed guard', 'both']) {
    await untilServed(lab);
    const host = lab.cluster.host(await lab.holderAfter(null));
    const guard = host
      .processes()
      .find((pid) => readFileSync(`/proc/${pid}/comm`, 'utf8') === 'holdfast-addr\n');
    const startMs = Date.now();
    if (fault !== 'killed guard') process.kill(host.daemon as number, 'SIGSTOP');
    if (fault !== 'frozen daemon') process.kill(guard as number, 'SIGKILL');
    await expect.poll(() => lab.has(host.name, clusterIp), patiently).toBe(false);
    const goneAt = Date.now();
    const next = await lab.holderAfter(host.name);
    console.log(
      `${fault}: gone after ${goneAt - startMs} ms, taken after ${Date.now() - startMs} ms`,
    );
    await untilServed(lab);
    process.kill(host.daemon as number, 'SIGCONT');
    await expect
      .poll(() => lab.cli('cluster address show', host.name), patiently)
      .toMatch(new RegExp(`Held by:? +${next}`));
    expect(await lab.has(host.name, clusterIp)).toBe(false);
  }
  // A successor that finds the address on another host says so.
  for (const { log } of lab.cluster.hosts)
    expect(readFileSync(log, 'utf8')).not.toContain('answers for');
  console.log(await lab.cli('events --type address'), await lab.cli('cluster status'));
  expect(lab.daemonExits).toEqual([]);
});

it('serves the CLI through rotation, maintenance and a change to IPv6', async ({ signal }) => {
  const lab = await addressLab(signal);
  const remote = (line: string) =>
    lab.onClient(
      'env',
      `XDG_CONFIG_HOME=${lab.folder}/client`,
      process.execPath,
      holdfast,
      ...line.split(' '),
    );
  const set = (address: string) => lab.cli(`cluster address set ${address}`);
  await expect(set('192.0.2.1/24')).rejects.toThrow('another machine');
  await expect(set('192.0.2.254/24')).rejects.toThrow('address of the host h1');
  await set(`${clusterIp}/24`);
  const first = await lab.holderAfter(null);
  expect(await lab.ip(first, 'route get 192.0.2.1')).toContain('src 192.0.2.25');
  await remote(
    `login ${clusterUrl} --fingerprint ${lab.fingerprint} --user alice --password-file ${lab.passwordFile}`,
  );
  await remote(`host rotate-certificate ${first}`);
  await untilServed(lab);
  await remote(`host maintenance on ${first}`);
  const second = await lab.holderAfter(first);
  await untilServed(lab);
  expect(JSON.parse(await remote('cluster status -o json')).answeredBy).toBe(second);

  await lab.onClient(...'ip addr add 2001:db8::9/64 dev guests nodad'.split(' '));
  for (const name of lab.names)
    await lab.ip(name, `addr add 2001:db8::${name.slice(1)}/64 dev br0 nodad`);
  await expect(set('2001:db8::9/64')).rejects.toThrow('another machine');
  await remote('cluster address set 2001:db8::8/64');
  const third = await lab.holderAfter(null, '2001:db8::8');
  expect(await lab.has(second, clusterIp)).toBe(false);
  expect(await lab.ip(third, 'route get 2001:db8::9')).toContain(`src 2001:db8::${third.slice(1)}`);
  await untilServed(lab, 'https://[2001:db8::8]:7443');
  await lab.cluster.host(third).endDaemon();
  const last = await lab.holderAfter(third, '2001:db8::8');
  // The client has sent nothing, so only the announcement can have told it.
  const [{ address: mac }] = JSON.parse(await lab.ip(last, '-json link show br0'));
  await expect
    .poll(() => lab.onClient('ip', 'neigh', 'show', '2001:db8::8'), patiently)
    .toContain(mac);
  await lab.cli('cluster address remove', last);
  await expect.poll(() => lab.has(last, '2001:db8::8'), patiently).toBe(false);
});
