// The daemon of a simulated machine: the real host, on ports that lead to the machine and to the world around it.

import { createHost, type Host } from '../../host/create-host.ts';
import type { HostParts } from '../../host/options.ts';
import type { Point } from '../../ports/probe.ts';
import { VirtualProvider } from './ceph/provider.ts';
import { virtualScratchFiles } from './copies/copy-before-write.ts';
import { virtualRepositories } from './copies/repositories.ts';
import { virtualCluster } from './disk/devices.ts';
import { virtualFenceDevices } from './fence-devices.ts';
import type { DaemonSite } from './machine.ts';
import { overheardLog } from './overhearing.ts';
import type { Process } from './process.ts';
import { VirtualThreads } from './workers/threads.ts';

/** How long two workers take to connect. */
const handshakeMs = 2;

export function createDaemon(site: DaemonSite, process: Process): Promise<Host> {
  const { world, machine, size, random } = site;
  const { name, kind } = machine.member;
  const isWitness = kind === 'witness';
  const parts: HostParts = world.options.parts?.(machine, process) ?? {};
  machine.threads = machine.workerCount > 0 ? threadsOf(site, process) : null;
  return createHost(
    {
      clock: process,
      random: random.stream('daemon').stream(String(random.next())),
      ...threadPorts(site, process),
      storageNetwork: world.storageNetwork.attach(
        name,
        process,
        machine.build.supportedLevel,
        isWitness,
      ),
      haNetwork: world.haNetwork.attach(name, process, machine.build.supportedLevel, isWitness),
      disk: machine.disk.attach(process),
      devices: machine.devices.flatMap((device) =>
        device.isConfigured ? device.port(process) : [],
      ),
      workers: machine.threads ?? undefined,
      guests: site.hypervisor.driver(process),
      ceph: { connect: (access) => new VirtualProvider(world.ceph, name, process, access) },
      repositories: machine.repositories ?? virtualRepositories(world, machine, process),
      ...(machine.webhookSender && { webhookSender: machine.webhookSender }),
      ...(machine.mailSender && { mailSender: machine.mailSender }),
      ...(machine.floatingAddress && {
        floatingAddress: machine.floatingAddress(process, site.clock),
      }),
      fenceDevices: virtualFenceDevices(world, process),
      privateBridges: machine.privateBridges,
      ...(machine.keeper && { keepers: machine.keeper.port(process) }),
      ...(machine.software && { software: machine.software() }),
      ...(machine.hostNetwork && { hostNetwork: machine.hostNetwork(process) }),
      ...(machine.system && { system: machine.system }),
      ...(machine.load && { load: machine.load }),
      ...machine.hardware?.ports(process),
      hostFaults: () => machine.config.faults(),
      guestConverter: machine.converter.port(machine.streams, process),
      scratchFiles: virtualScratchFiles(machine.disk),
      changeFiles: machine.changeFiles.attach(process),
      ...(machine.history === null ? {} : { history: machine.history.attach(process) }),
      restart: (reason) => {
        if (!process.isAlive) return;
        world.tell(`${name} restarts itself: ${reason}`);
        machine.restartDaemon();
      },
    },
    {
      cluster: virtualCluster,
      clusterId: `seed-${world.options.seed}`,
      name,
      kind,
      ...machine.config.attach(process),
      build: machine.build,
      timings: world.options.timings,
      socketPath: (vm, disk) => `${vm}/${disk}`,
      ...(size.diskClass === undefined ? {} : { diskClass: size.diskClass }),
      capacityBytes: null,
      ...machine.hostOptions,
    },
    parts,
  );
}

function threadsOf(site: DaemonSite, daemon: Process): VirtualThreads {
  const { world, machine, size, random } = site;
  const { time, storageNetwork } = world;
  return new VirtualThreads({
    time,
    daemon,
    count: machine.workerCount,
    shuffleMs: size.workerMovesMs,
    random: random.stream('threads'),
    ports: (thread) => threadPorts(site, thread),
    connect: (thread, host, worker, done) => {
      const connect = () => {
        const other = world.machine(host).threads?.running.get(worker);
        const ends =
          other && storageNetwork.connectWorkers([machine.name, thread], [host, other.process]);
        if (ends) other.accept(ends[1]);
        done(ends?.[0] ?? null);
      };
      time.after(handshakeMs, connect, thread);
    },
    abort: (reason) => void (daemon.isAlive && site.fail(`ends: ${reason}`)),
  });
}

function threadPorts({ world, machine }: DaemonSite, thread: Process) {
  return {
    log: overheardLog(thread, {
      traced: (room, text) => world.options.log !== null && world.logged(machine, room, text),
      unexpected: (error) => world.notify('daemonFailed', machine, error),
    }),
    // What a dead daemon still does has no effect, so observers are not notified.
    probe: {
      reached: (point: Point) => void (thread.isAlive && world.notify('reached', machine, point)),
      forcesRings: world.options.workload.forcesRings === true,
      get forcesQcow2() {
        return world.options.workload.forcesQcow2 === true;
      },
    },
    streams: machine.streams.attach(thread),
  };
}
