// `cluster init` without options from a checkout, on a machine that is a set of private namespaces. A script stands in
// for systemctl and runs the unit that was installed; deb-boot.test.ts has the real systemd.

import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';

const program = realpathSync(join(import.meta.dirname, '../../../bin/holdfast'));

const systemctl = `#!/bin/sh
unit=/etc/systemd/system/holdfast.service
case $1 in
show)
  [ -e $unit ] || echo LoadState=not-found
  [ ! -e /run/enabled ] || echo UnitFileState=enabled
  [ ! -e /run/exited ] || echo ActiveState=failed ;;
enable) touch /run/enabled ;;
start)
  line=$(sed -n 's/^Environment=//p; s/^ExecStart=//p' $unit | tr '\\n' ' ')
  (eval "env -i $line" || touch /run/exited) >>/run/journal 2>&1 </dev/null & ;;
esac
`;

/** One network card without a way out, empty system directories, and no KVM. */
const boot = `
mount -t tmpfs none /run
mount -t tmpfs none /etc/systemd/system
mount --bind "$1/lib" /var/lib
[ ! -e /dev/kvm ] || mount --bind /dev/null /dev/kvm
hostname Alpha.example.org
ip link add eth0 type veth peer name switch
for link in lo eth0 switch; do ip link set $link up; done
ip address add 192.0.2.11/24 dev eth0
set +e
exec 2>&1
`;

/** Returns all output. The end of the script ends every process of the machine. */
async function onNewMachine(script: string): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'hf-checkout-host-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  mkdirSync(join(folder, 'lib'));
  writeFileSync(join(folder, 'systemctl'), systemctl, { mode: 0o755 });
  writeFileSync(join(folder, 'journalctl'), '#!/bin/sh\ncat /run/journal\n', { mode: 0o755 });
  symlinkSync(program, join(folder, 'holdfast'));
  const PATH = `${folder}:${dirname(process.execPath)}:/usr/sbin:/usr/bin`;
  const namespaces = ['--mount', '--net', '--uts', '--pid', '--mount-proc', '--kill-child'];
  const shell = ['sh', '-ec', `${boot}${script}\nexit 0`, 'sh', folder];
  const options = { env: { PATH, HOME: folder }, timeout: 300_000, killSignal: 'SIGKILL' } as const;
  return (await promisify(execFile)('unshare', [...namespaces, ...shell], options)).stdout;
}

it('installs the unit, starts the daemon, and serves only root', async () => {
  const said = await onNewMachine(`
    mkdir -p /run/systemd/system
    holdfast vm list
    holdfast doctor
    holdfast cluster init
    grep ^ExecStart /etc/systemd/system/holdfast.service
    holdfast host list
    script -qc 'holdfast host token' /dev/null
    holdfast cluster init
    setpriv --bounding-set -all --inh-caps -all sh -c 'chmod 0 /run/holdfast; holdfast vm list'`);
  expect(said).toContain('This machine is not a host.');
  expect(said).toMatch(/^ok +ports +192.0.2.11:7440 is free$/m);
  expect(said).toMatch(/with host alpha.\nStorage address +192.0.2.11:7440\n/);
  expect(said).toContain(`ExecStart=${program} host run --config /var/lib/holdfast/config.yaml`);
  expect(said).toMatch(/^alpha +master/m);
  expect(said).toMatch(/^holdfast host join --token holdfast-join-v1\.\S+\r$/m);
  expect(said).toContain('This machine is already host alpha');
  expect(said).toMatch(/permission denied\)\.\n.*sudo/);
});

it('asks for the address, uses a mount point, and says why a daemon exits', async () => {
  const said = await onNewMachine(`
    mkdir /var/lib/holdfast
    mount -t tmpfs none /var/lib/holdfast
    mkdir /var/lib/holdfast/lost+found
    ip address add 198.51.100.11/24 dev eth0
    holdfast cluster init; echo "status $?"
    printf 'neither\\n2\\n' | script -qc 'holdfast cluster init' /dev/null
    LC_ALL=C ls -Am -w0 /var/lib/holdfast
    mkdir -p /run/systemd/system
    rm /var/lib/holdfast/data/members.json*
    holdfast host install-service`);
  expect(said).toMatch(/several addresses: 192.0.2.11 .*\n.*--address.*\nstatus 2/);
  expect(said).toMatch(/Storage address.*198.51.100.11:7440/);
  expect(said).toContain('systemd does not run here. Start the daemon');
  expect(said).toContain(
    '\nca.crt, ca.key, config.yaml, context.yaml, data, host.crt, host.key, lost+found\n',
  );
  expect(said).toMatch(/its daemon exited: .* is not the data directory of alpha/);
});
