// One worker of the data plane: the open disks and the open components of its share of the objects. It starts nothing
// by itself, and serves the calls of the control thread and the connections of other hosts' workers.

import type { WorkerPorts } from '../../../ports/workers.ts';
import { Calls } from '../calls.ts';
import type { ControlProcedures, WorkerProcedures, WorkerSetup } from '../procedures.ts';
import { DiskRoutes, relayThrough } from './disk-routes.ts';
import { Lanes } from './lanes.ts';
import { WorkerComponents } from './worker-components.ts';
import { WorkerDisks } from './worker-disks.ts';

export function runWorker(given: WorkerPorts): void {
  const control = new Calls<ControlProcedures>(given.channel);
  const procedures: Partial<WorkerProcedures> = {
    setUp(setup) {
      const ports = { ...given, log: given.log.child(setup.self).child('storage') };
      Object.assign(procedures, assemble(ports, control, setup));
    },
  };
  control.serve(procedures as WorkerProcedures);
}

function assemble(
  ports: WorkerPorts,
  control: Calls<ControlProcedures>,
  setup: WorkerSetup,
): Omit<WorkerProcedures, 'setUp'> {
  const { clock, log, network } = ports;
  const components = new WorkerComponents(ports, control, setup);
  const lanes = new Lanes({
    self: setup.self,
    clock,
    log,
    network,
    workersOf: (host, object) => control.call('workersOf', host, object),
    serve: (peer) => components.serve(peer),
  });
  const relay = relayThrough(control, log);
  const disks: WorkerDisks = new WorkerDisks(ports, control, ({ object }) =>
    new DiskRoutes(object, lanes, relay, clock).peer(() => disks.hosts.connected),
  );
  return {
    ...components.procedures(),
    ...disks.procedures((object) => components.hasDamaged(object)),
    async connect(object, hosts) {
      const others = hosts.filter((host) => host !== setup.self);
      await Promise.all(others.map((host) => lanes.connect(host, object)));
      return others.every((host) => lanes.get(host, object) !== null || lanes.hasNoWorkers(host));
    },
    poll(hosts, delayedCosts, repair) {
      disks.budget.others = repair.others;
      disks.repairPriority = repair.priority;
      disks.hosts = hosts ?? disks.hosts;
      components.floor = disks.hosts.floor;
      lanes.keepOnly(disks.hosts.connected);
      const devices = components.exchange(delayedCosts, repair);
      const use = {
        atMs: clock.now(),
        busyMs: ports.busyMs(),
        replicaCost: components.replicaCost,
      };
      return { ...disks.report(), devices, use };
    },
    sessionChanged(host, connected) {
      disks.hosts = { ...disks.hosts, connected };
      lanes.reset(host);
    },
    disconnect: () => lanes.stop(),
  };
}
