// Two emulated hosts and an emulated storage server with Debian's kernel, and a witness that runs on this machine. All are in
// a network namespace without a route out. One switch, 10.9.0.0/24, carries the cluster and the storage. A second one, which
// only this machine uses, carries the commands.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import type { Ran } from '../../e2e/support/real-cluster.ts';
import { patienceMs } from '../../machine/patience.ts';
import { execute, here, Machine } from '../package/support/machine.ts';

const checkout = join(import.meta.dirname, '../../..');
const built = join(checkout, 'build/shared-disks');

export const namespace = `holdfast-san-${process.pid}`;

/** Emulated hosts stall for seconds. */
const timings = `{heartbeatInterval: 3s, leaseDuration: 30s, safetyMargin: 5s, suspectAfter: 20s, failAfter: 25s,
  componentTimeout: 60s, registerTimeout: 20s, commitTimeout: 10s, changeTimeout: 90s, directorySync: 30s, repairInterval: 20s,
  resyncRetry: 5s, bitmapClear: 60s, retreatDelay: 30m}`;

/** Without `tsc=reliable` the kernel takes its time from the emulated HPET, which slows everything. */
const kernelLine =
  'root=/dev/vda rootfstype=ext4 rw console=ttyS0 quiet net.ifnames=0 tsc=reliable no_timer_check mitigations=off ' +
  'cryptomgr.notests init_on_alloc=0 audit=0 nowatchdog panic=-1 init=/bin/sh';

/** Repeats the attempt while it rejects or gives false. */
export async function until<T>(what: string, attempt: () => Promise<T | false>): Promise<T> {
  let problem: unknown;
  for (const endMs = Date.now() + 3 * patienceMs; Date.now() < endMs; await sleep(4000)) {
    try {
      const result = await attempt();
      if (result !== false) return result;
    } catch (error) {
      problem = error;
    }
  }
  throw new Error(`still not so: ${what}`, { cause: problem });
}

/** This machine, inside the namespace. It has the address 10.9.0.3, and `holdfast` talks to the witness. */
class Switch extends Machine {
  readonly #folder: string;

  constructor(folder: string) {
    super();
    this.#folder = folder;
  }

  run(script: string): Promise<Ran> {
    const settings = `cd ${this.#folder}; PATH=${checkout}/bin:$PATH; export HOLDFAST_CONTEXT=$PWD/h3/context.yaml`;
    return execute('ip', 'netns', 'exec', namespace, 'bash', '-ec', `${settings}; ${script}`);
  }
}

/** Only /data survives a loss of power. */
export class EmulatedMachine extends Machine {
  readonly name: string;
  readonly address: string;
  readonly #number: number;
  readonly #folder: string;
  #qemu: ChildProcess | null = null;

  constructor(folder: string, name: string, number: number) {
    super();
    this.name = name;
    this.address = `10.9.0.${number}`;
    this.#number = number;
    this.#folder = folder;
  }

  /** The script's errors are in `out` too. What it leaves running must not keep its output open. */
  async run(script: string): Promise<Ran> {
    const send = `exec 3<>/dev/tcp/10.9.1.${this.#number}/23; printf '%s\\0' "$0" >&3; exec cat <&3`;
    const command = ['timeout', String(patienceMs / 1000), 'bash', '-ec', send, script];
    const { status, out, err } = await execute('ip', 'netns', 'exec', namespace, ...command);
    if (status !== 0 || out.length < 4) return { status: 255, out, err };
    return { status: Number(out.slice(-4)), out: out.slice(0, -4), err };
  }

  get isOn(): boolean {
    return this.#qemu?.exitCode === null && this.#qemu.signalCode === null;
  }

  async powerOn(): Promise<void> {
    const { name } = this;
    const cards = ['lan', 'commands'].map(
      (id, index) => `-netdev tap,id=${id},ifname=${id}-${name},script=no,downscript=no
        -device virtio-net-pci,netdev=${id},romfile=,mac=52:54:00:09:0${index}:0${this.#number}`,
    );
    const options = `-machine q35 -accel tcg -cpu qemu64 -m 1536M -nodefaults -display none -no-reboot
      -serial file:${name}.console -device virtio-rng-pci ${cards.join(' ')}
      -drive file=${built}/disk,format=raw,if=virtio,snapshot=on
      -drive file=program.drive,format=raw,if=virtio,readonly=on
      -drive file=${name}.drive,format=raw,if=virtio,cache=unsafe
      -kernel ${built}/vmlinuz -initrd ${built}/initrd.img`;
    const init = '-- -c "mount -r /dev/vdb /machine && exec /machine/init.sh"';
    const line = `${kernelLine} name=${name} number=${this.#number} ${init}`;
    const command = ['qemu-system-x86_64', ...options.split(/\s+/), '-append', line];
    this.#qemu = spawn('ip', ['netns', 'exec', namespace, ...command], {
      cwd: this.#folder,
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    await until(`${name} has booted`, async () => !this.isOn || this.succeeds('true'));
    if (!this.isOn) throw new Error(`${name} did not boot:\n${this.console()}`);
  }

  async cutPower(): Promise<void> {
    if (this.#qemu?.kill('SIGKILL') === true) await once(this.#qemu, 'exit');
  }

  async pullCable(): Promise<void> {
    await here.sh(`ip -netns ${namespace} link set lan-${this.name} nomaster`);
  }

  async plugCable(): Promise<void> {
    await here.sh(`ip -netns ${namespace} link set lan-${this.name} master lan`);
  }

  /** For a host. Its log is /data/log. */
  async startDaemon(): Promise<void> {
    const dir = join(this.#folder, this.name);
    await this.sh(`mkdir -p ${dir}; mountpoint -q ${dir} || mount --bind /data ${dir}
      setsid nice -n -1 holdfast host run --config ${dir}/config.yaml >>/data/log 2>&1 &`);
  }

  console(): string {
    const file = join(this.#folder, `${this.name}.console`);
    return existsSync(file) ? readFileSync(file, 'utf8') : '';
  }
}

export class Rig {
  readonly #folder = mkdtempSync(join(tmpdir(), 'holdfast-test-'));
  readonly witness: Machine = new Switch(this.#folder);
  readonly h1 = new EmulatedMachine(this.#folder, 'h1', 1);
  readonly h2 = new EmulatedMachine(this.#folder, 'h2', 2);
  readonly nas = new EmulatedMachine(this.#folder, 'nas', 9);
  readonly #machines = [this.h1, this.h2, this.nas];
  #witnessDaemon: ChildProcess | null = null;

  /** Resolves when the cluster is healthy. */
  async start(): Promise<void> {
    await this.#buildSwitches();
    await this.#formCluster();
    await this.#buildDrives();
    await Promise.all(this.#machines.map((machine) => machine.powerOn()));
    const run = `exec ${checkout}/bin/holdfast host run --config h3/config.yaml >>h3.log 2>&1`;
    this.#witnessDaemon = spawn('ip', ['netns', 'exec', namespace, 'sh', '-c', run], {
      cwd: this.#folder,
      stdio: 'ignore',
    });
    await Promise.all([this.h1.startDaemon(), this.h2.startDaemon()]);
    await this.untilHealthy();
  }

  /** Runs a command of the CLI, and resolves with its output. */
  holdfast(command: string): Promise<string> {
    return this.witness.sh(`holdfast ${command}`);
  }

  async untilHealthy(): Promise<void> {
    await until('the cluster is healthy', () => this.witness.untilHealthy(3));
  }

  async untilProtected(...vms: string[]): Promise<void> {
    for (const vm of vms) {
      const show = () => this.witness.json<VmReply>(`vm show ${vm}`);
      await until(
        `${vm} is protected`,
        async () => (await show()).protection.status === 'protected',
      );
    }
  }

  async #buildSwitches(): Promise<void> {
    const links = ['lan', 'commands'].flatMap((bridge, index) => [
      `link add ${bridge} address 52:54:00:09:0${index}:03 up type bridge`,
      `address add 10.9.${index}.3/24 dev ${bridge}`,
      ...this.#machines.flatMap(({ name }) => [
        `tuntap add ${bridge}-${name} mode tap`,
        `link set ${bridge}-${name} up master ${bridge}`,
      ]),
    ]);
    await here.sh(`ip netns add ${namespace}
      echo '${['link set lo up', ...links].join('\n')}' | ip -netns ${namespace} -batch -`);
  }

  /** On this machine, where a command takes a second instead of half a minute. */
  async #formCluster(): Promise<void> {
    const addresses = (n: number) => `--storage-address 10.9.0.${n} --ha-address 10.9.0.${n}`;
    await this.witness.sh(`export HOLDFAST_CONTEXT=$PWD/h1/context.yaml
      for n in 1 2; do ip address add 10.9.0.$n dev lo; done
      holdfast cluster init --dir h1 --host h1 ${addresses(1)}
      sed -i 's/^hypervisor:/&\\n  accelerator: tcg/' h1/config.yaml
      holdfast host run --config h1/config.yaml >h1.log 2>&1 &
      trap "kill $!" ERR
      timeout 300 sh -c 'until holdfast host list; do sleep 1; done'
      holdfast host token | holdfast host join --token-file - --name h2 --dir h2 ${addresses(2)}
      holdfast host token | holdfast host join --token-file - --name h3 --dir h3 ${addresses(3)} --kind witness
      kill $!
      wait
      for n in 1 2; do ip address delete 10.9.0.$n/32 dev lo; done
      sed -i -e '/^  accelerator:/d' -e 's/^hypervisor:/&\\n  accelerator: tcg/' \\
        -e '/^  workers:/d' -e 's/^storage:/&\\n  workers: 0/' h[12]/config.yaml
      echo 'capacity: {cpus: 8}' | tee -a h[12]/config.yaml
      echo 'timings: ${timings}' | tee -a h?/config.yaml`);
  }

  async #buildDrives(): Promise<void> {
    const sources = import.meta.dirname;
    await this.witness.sh(`mkdir -p program/{build,dist,lib} nas
      cp -a ${checkout}/{bin,package.json} ${sources}/init.sh program
      cp -a ${checkout}/dist/{program,qemu} program/dist
      cp -a ${checkout}/build/guest program/build
      cp ${process.execPath} program/bin/node
      ldd ${process.execPath} | awk '$3 ~ /^\\// && $3 !~ /^(\\/usr)?\\/lib/ {print $3}' | xargs -r cp -t program/lib
      as --32 -o writer.o ${sources}/writer.s
      objcopy -O binary -j .text writer.o program/writer
      mke2fs -q -t ext4 -O ^has_journal -d program program.drive 1G
      for name in h1 h2 nas; do mke2fs -q -t ext4 -E lazy_itable_init=0 -d $name $name.drive 4G; done
      rm -r program h1 h2 nas`);
  }

  /** The ends of the daemons' logs and of the kernels' messages, for a test that has failed. */
  async evidence(): Promise<string> {
    const parts = [(await this.witness.run('tail -n 30 h3.log')).out];
    for (const machine of this.#machines) {
      const log = machine.isOn ? await machine.run('tail -n 40 /data/log') : null;
      parts.push(`--- ${machine.name}`, log?.out ?? '', machine.console().slice(-2000));
    }
    return parts.join('\n');
  }

  async remove(): Promise<void> {
    if (this.#witnessDaemon?.kill('SIGKILL') === true) await once(this.#witnessDaemon, 'exit');
    for (const machine of this.#machines) await machine.cutPower();
    await here.run(`ip netns delete ${namespace}`);
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
