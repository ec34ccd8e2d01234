// Three clean Debian machines become a cluster with the package and one command each. A VM fails over, the package is
// upgraded under its guest, and then removed. The steps build on each other.

import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import { stateOf, until } from '../../e2e/support/real-cluster.ts';
import { type Container, Containers } from './support/containers.ts';
import { eventually, here, packageFile, testedRelease } from './support/machine.ts';

const leaseSeconds = 10;
const containers = new Containers();
const [alpha, beta, gamma] = ['alpha', 'beta', 'gamma'].map((name) =>
  containers.define(name, testedRelease),
) as [Container, Container, Container];
const hosts = [alpha, beta, gamma];
/** Where the VM runs after its failover. */
let survivor: Container;

/** The next release: a higher version, in which every chunk of the program has another name. */
const buildNextPackage = () =>
  here.sh(`cd ${containers.shared}
    dpkg-deb --raw-extract holdfast.deb next
    sed -i 's/^Version: .*/&+next/' next/DEBIAN/control
    rm next/DEBIAN/md5sums
    (cd next/usr/lib/holdfast/dist/program
      for chunk in *.js; do
        case $chunk in main.js | *-worker.js | poller.js) continue ;; esac
        mv "$chunk" "next-$chunk"
        echo "s|\\./$chunk|./next-$chunk|g"
      done >${containers.shared}/renames
      sed -i -f ${containers.shared}/renames *.js)
    dpkg-deb -Znone --build next next.deb`);

/** What the guest has printed on this host: the counter that it found at each boot, and the last one that it wrote. */
async function counter(host: Container): Promise<{ read: number[]; wrote: number }> {
  const { out } = await host.run('cat /run/holdfast/*/serial.log');
  const numbers = (verb: string) =>
    [...out.matchAll(new RegExp(`^holdfast: ${verb} (\\d+)\\s`, 'gm'))].map(([, n]) => Number(n));
  return { read: numbers('read'), wrote: numbers('wrote').at(-1) ?? 0 };
}

async function untilGuestWrites(host: Container): Promise<void> {
  const { wrote } = await counter(host);
  await eventually('the guest writes', async () => (await counter(host)).wrote > wrote + 1);
}

const untilHealthy = (host: Container) => host.untilHealthy(hosts.length);

/** Samples the guest's process from outside. A guard pauses it with SIGSTOP, which shows as the state `T`. */
async function statesDuring(pid: number, action: () => Promise<void>): Promise<(string | null)[]> {
  const states = new Set<string | null>();
  const timer = setInterval(() => states.add(stateOf(pid)), 5);
  try {
    await action();
  } finally {
    clearInterval(timer);
  }
  return [...states];
}

beforeAll(async () => {
  copyFileSync(packageFile, join(containers.shared, 'holdfast.deb'));
  await containers.bootAll();
});

afterAll(() => containers.removeAll());

describe('the Debian package', () => {
  it('installs on machines without Node or a compiler, and starts nothing', async () => {
    expect(await alpha.succeeds('command -v node || command -v gcc')).toBe(false);
    const said = await Promise.all(
      hosts.map((host) => host.sh('apt-get install -y /mnt/holdfast.deb')),
    );
    expect(said[0]).toContain('holdfast cluster init');
    expect(
      await alpha.sh('systemd-analyze verify holdfast.service holdfast-shutdown.service 2>&1'),
    ).toBe('');
    const state = await alpha.run('systemctl is-enabled holdfast || systemctl is-active holdfast');
    expect(state.out).toBe('disabled\ninactive\n');
  });

  it('has man pages, completion, and the parts that run as threads', async () => {
    expect(await alpha.sh('man holdfast')).toMatch(/holdfast-vm\(1\).*EXIT STATUS/s);
    expect(await alpha.sh('man holdfast-vm-create')).toMatch(/--memory <size>.*EXAMPLES/s);
    const complete = `. /usr/share/bash-completion/completions/holdfast
      COMP_LINE="holdfast clu" COMP_POINT=12 COMP_WORDS=(holdfast clu) COMP_CWORD=1
      _holdfast holdfast clu; echo "$COMPREPLY"`;
    expect(await alpha.sh(`bash -c '${complete}'`)).toBe('cluster');
    expect(await alpha.run('holdfast sim explore --seeds 2')).toMatchObject({ status: 0 });
  });

  it('forms a cluster with one command per host', async () => {
    expect(await alpha.sh('holdfast cluster init')).toContain('192.0.2.1');
    for (const host of [beta, gamma]) {
      const token = await alpha.sh('holdfast host token');
      await host.sh(`echo ${token} | holdfast host join --token-file -`);
    }
    await untilHealthy(gamma);
    const listed = await beta.json<{ name: string }[]>('host list');
    expect(listed.map(({ name }) => name)).toEqual(['alpha', 'beta', 'gamma']);
  });

  it('restarts a VM elsewhere when its host loses power, and the host rejoins at boot', async () => {
    for (const host of hosts) await host.relaxTimings(leaseSeconds);
    await untilHealthy(alpha);
    // Copies QEMU up into the overlay, so that needrestart will see its replacement.
    for (const host of hosts) await host.sh('touch /usr/bin/qemu-system-x86_64');
    await alpha.sh(`holdfast vm create web --memory 128M --disk 64M --nic bridge=br0 --ip 192.0.2.50/24
      holdfast vm start web --on beta`);
    await untilGuestWrites(beta);
    const { wrote } = await counter(beta);
    await beta.cutPower();

    await until('another host runs the guest', () =>
      hosts.some((host) => host.guestPids().length > 0),
    );
    survivor = alpha.guestPids().length > 0 ? alpha : gamma;
    await untilGuestWrites(survivor);
    expect((await counter(survivor)).read[0]).toBeGreaterThanOrEqual(wrote);

    await beta.boot();
    await untilHealthy(beta);
    expect(await beta.json<VmReply>('vm show web')).toMatchObject({ host: survivor.name });
  });

  it('is not restarted by needrestart after an update of QEMU', async () => {
    const daemon = await survivor.daemonPid();
    await survivor.sh('cd /usr/bin; cp qemu-system-x86_64 new; mv new qemu-system-x86_64');
    expect(await survivor.sh('needrestart -l -r a 2>&1')).toMatch(/deferred:.*holdfast\.service/s);
    expect(await survivor.daemonPid()).toBe(daemon);
  });

  it('is upgraded without pausing a guest, even if the restart outlasts the lease', async () => {
    await buildNextPackage();
    await survivor.sh(`mkdir /run/systemd/system/holdfast.service.d
      printf '[Service]\\nExecStartPre=sleep ${leaseSeconds + 1}\\n' >/run/systemd/system/holdfast.service.d/slow.conf`);
    const daemon = await survivor.daemonPid();
    const [guest = 0] = survivor.guestPids();

    const states = await statesDuring(guest, async () => {
      // apt may leave it unpacked for minutes. The old daemon must do without its files.
      await survivor.sh(`dpkg --unpack /mnt/next.deb
        holdfast vm create other --memory 96M --disk 8M
        holdfast vm start other --on ${survivor.name}
        holdfast vm stop other --force`);
      expect(await survivor.daemonPid()).toBe(daemon);
      const said = await survivor.sh('dpkg --configure holdfast 2>&1');
      expect(said).toContain(`1 VM on ${survivor.name} can run without the daemon`);
      await untilHealthy(survivor);
      await untilGuestWrites(survivor);
    });

    expect(states).toContain('S');
    expect(states.filter((state) => state === null || /[TZ]/.test(state))).toEqual([]);
    expect([0, daemon]).not.toContain(await survivor.daemonPid());
    expect(hosts.flatMap((host) => host.guestPids())).toEqual([guest]);
    await survivor.sh('rm -r /run/systemd/system/holdfast.service.d; systemctl daemon-reload');
  });

  it('is upgraded although the daemon cannot prepare for it', async () => {
    const daemon = await beta.daemonPid();
    const upgraded = await beta.run('rm /run/holdfast/api.sock; apt-get install -y /mnt/next.deb');
    expect(upgraded.status).toBe(0);
    expect(upgraded.out + upgraded.err).toContain('restarting all the same');
    await untilHealthy(beta);
    expect([0, daemon]).not.toContain(await beta.daemonPid());
  });

  it('keeps its guest while the unit is restarted slowly, and when the daemon hangs', async () => {
    const guests = survivor.guestPids();
    for (const fault of [
      'systemctl stop holdfast; sleep 10; systemctl start holdfast',
      'systemctl kill --kill-whom=main --signal=STOP holdfast',
    ]) {
      const daemon = await survivor.daemonPid();
      await survivor.sh(fault);
      await eventually('another daemon runs', async () => {
        return ![0, daemon].includes(await survivor.daemonPid());
      });
      await untilGuestWrites(survivor);
      expect(survivor.guestPids()).toEqual(guests);
    }
    await survivor.sh('systemctl restart holdfast'); // ends the problem `daemon-crashed`
    await untilHealthy(survivor);
    expect(survivor.guestPids()).toEqual(guests);
  });

  it('migrates its guest when the system shuts down, and not when only the unit stops', async () => {
    const guests = survivor.guestPids();
    await survivor.sh('systemctl restart holdfast-shutdown');
    expect(survivor.guestPids()).toEqual(guests);

    await survivor.powerOff();
    const target = hosts.find((host) => host.guestPids().length > 0);
    if (target === undefined) throw new Error('no host runs the guest');
    await untilGuestWrites(target);
    expect((await counter(target)).read).toEqual([]); // it has not booted there

    await survivor.boot();
    await untilHealthy(survivor);
    await eventually('the guest is back', async () => {
      const { host } = await survivor.json<VmReply>('vm show web');
      return host === survivor.name && target.guestPids().length === 0;
    });
  });

  it('is not removed from under a running guest', async () => {
    const daemon = await survivor.daemonPid();
    const refused = await survivor.run('apt-get remove -y holdfast');
    expect(refused.status).not.toBe(0);
    expect(refused.out + refused.err).toMatch(/not removed.*would be paused: web$/m);
    expect(await survivor.daemonPid()).toBe(daemon);
    await untilGuestWrites(survivor);
  });

  it('keeps the data when it is purged, and the host rejoins after a new installation', async () => {
    const files = 'cd /var/lib/holdfast; find . -type f ! -path "./data/*" | sort; ls data/store';
    const before = await beta.sh(files);
    expect(await beta.sh('apt-get purge -y holdfast')).toContain('kept the VM data');
    expect(await beta.daemonPid()).toBe(0);
    expect(await beta.succeeds('ls /usr/lib/holdfast || ls /etc/systemd/system/*/holdfast*')).toBe(
      false,
    );
    expect(await beta.sh(files)).toBe(before);

    expect(await beta.sh('apt-get install -y /mnt/next.deb')).toContain(
      'systemctl enable --now holdfast',
    );
    await beta.sh('systemctl enable --now holdfast');
    await untilHealthy(beta);
  });

  it('names the guests that stay paused if it is removed after its daemon was stopped', async () => {
    const [guest = 0] = survivor.guestPids();
    await survivor.sh('systemctl stop holdfast');
    expect(await survivor.sh('apt-get remove -y holdfast 2>&1')).toMatch(
      /stay paused on this host: web$/m,
    );
    // This also shows that the upgrade's test would have seen a pause.
    await until('the guest is paused', () => stateOf(guest) === 'T');

    await survivor.sh('apt-get install -y /mnt/next.deb');
    await untilHealthy(survivor);
  });
});
