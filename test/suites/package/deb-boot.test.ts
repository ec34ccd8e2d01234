// The service on a machine with a kernel of its own: what containers cannot show, such as the boot and the OOM killer.
// The steps build on each other.

import { afterAll, describe, expect, it } from 'vitest';
import { eventually, testedRelease } from './support/machine.ts';
import { VirtualMachine } from './support/virtual-machine.ts';

const machine = new VirtualMachine(testedRelease);
/** Emulated, on a busy machine. */
const timeout = 1_200_000;

const pidOf = async (name: string) =>
  Number(await machine.sh(`grep -ls '^${name}' /proc/[0-9]*/comm | cut -d / -f 3 | head -n 1`));
const oomScore = async (pid: number) => Number(await machine.sh(`cat /proc/${pid}/oom_score_adj`));
/** Reads the journal, because each start of the command line takes many seconds under emulation. */
const untilDaemonAnswers = () =>
  machine.sh(`for attempt in $(seq 100); do
      ! journalctl --boot _PID="$(systemctl show --value --property=MainPID holdfast)" | grep -q '"message":"ready"' || exit 0
      sleep 8
    done
    journalctl --boot --unit holdfast; exit 1`);

/** An emulated daemon stalls at times, and then asks for another try. */
const patiently = (command: string) => machine.sh(Array(3).fill(command).join(' || '));
const startGuest = () => patiently('holdfast vm start web');

/** No more generous than Ubuntu 24.04's. Debian has none. */
const swtpmProfile = `include <tunables/global>
  profile swtpm /usr/bin/swtpm {
    include <abstractions/base>
    include <abstractions/openssl>
    include <local/usr.bin.swtpm>
    /usr/bin/swtpm rm,
    /tmp/** rwk,
  }`;

afterAll(() => machine.remove());

describe('a host that boots with systemd', { timeout }, () => {
  it('is installed into an image, and starts its service with `cluster init`', async () => {
    expect(await machine.install('solo')).toMatchObject({ status: 0 });
    await machine.boot();
    const { out, err } = await machine.run('holdfast cluster init');
    expect(out).toContain('192.0.2.1');
    // Under emulation the command may tire of waiting for the daemon.
    expect(out + err).toMatch(/holdfast.service is running|daemon did not answer within/);
    const state = 'systemctl is-enabled holdfast; systemctl is-active holdfast';
    expect(await machine.sh(state)).toBe('enabled\nactive');
  });

  it('protects the daemon and the guard from the OOM killer, and not the unprivileged guest', async () => {
    await machine.relaxTimings(120, [
      'registerTimeout: 20s',
      'commitTimeout: 10s',
      'changeTimeout: 120s',
      'componentTimeout: 60s',
    ]);
    await untilDaemonAnswers();
    // A command that has got no answer may have created the VM all the same.
    await patiently(
      'holdfast vm show web || holdfast vm create web --memory 96M --disk 8M --policy single --boot disk',
    );
    await startGuest();
    const guest = await pidOf('holdfast:web');
    expect(await oomScore(await machine.daemonPid())).toBeLessThan(0);
    expect(await oomScore(await pidOf('holdfast-guard'))).toBeLessThan(0);
    expect(await oomScore(guest)).toBeGreaterThanOrEqual(0);
    expect(await machine.sh(`cat /proc/${guest}/status`)).toMatch(/^Uid:(\s+[1-9]\d*){4}$/m);
  });

  it('restarts a daemon that was killed, and leaves its guest running', async () => {
    const [daemon, guest] = [await machine.daemonPid(), await pidOf('holdfast:web')];
    expect(guest).not.toBe(0);
    await machine.sh(`kill -KILL ${daemon}; while [ -d /proc/${daemon} ]; do sleep 1; done`);
    await untilDaemonAnswers();
    expect([0, daemon]).not.toContain(await machine.daemonPid());
    expect(await pidOf('holdfast:web')).toBe(guest);
  });

  it('keeps the daemon when the kernel kills a guest for lack of memory', async () => {
    const [daemon, guest] = [await machine.daemonPid(), await pidOf('holdfast:web')];
    expect(guest).not.toBe(0);
    await machine.sh('echo f >/proc/sysrq-trigger');
    await eventually('the kernel has killed the guest', () =>
      machine.succeeds(`dmesg | grep 'Killed process ${guest} '`),
    );
    await eventually(
      'the guest runs again',
      async () => ![0, guest].includes(await pidOf('holdfast:web')),
    );
    expect(await machine.daemonPid()).toBe(daemon);
  });

  it('runs a TPM under an AppArmor profile, and `doctor` notices if its rules are missing', async () => {
    await patiently('holdfast vm stop web --force');
    await machine.sh(`cd /etc/apparmor.d
      echo '${swtpmProfile}' >usr.bin.swtpm
      : >local/usr.bin.swtpm
      apparmor_parser --replace usr.bin.swtpm`);
    expect((await machine.run('holdfast doctor')).out).toMatch(
      /swtpm does not start.*\n.*AppArmor/,
    );

    await machine.sh('dpkg-reconfigure holdfast');
    await untilDaemonAnswers();
    expect((await machine.run('holdfast doctor')).out).toContain('swtpm starts');
    await patiently('holdfast vm set web --tpm yes --boot counter');
    await startGuest();
    const swtpm = `/proc/${await pidOf('swtpm')}`;
    expect(await machine.sh(`cat ${swtpm}/attr/current`)).toBe('swtpm (enforce)');
    expect(await machine.sh(`ls ${swtpm}/cwd/`)).toContain('tpm2-00.permall');
  });

  it('starts the daemon at boot', async () => {
    await machine.shutDown();
    await machine.boot();
    await untilDaemonAnswers();
    await patiently('holdfast --output json vm list >/run/vms.json');
    expect(JSON.parse(await machine.sh('cat /run/vms.json'))).toMatchObject([{ name: 'web' }]);
  });
});
