// `standby test`: clones a recovery point of each standby as a temporary VM, and boots the copies in their start order.

import type { VmId } from '../../../../model/ids.ts';
import {
  assertWholePoint,
  lacksOfPoint,
  recoveryPoints,
} from '../../../../model/standby/recovery-points.ts';
import { standbyOf } from '../../../../model/standby/standby.ts';
import { isBridged } from '../../../../model/vm/nic.ts';
import type { Outcomes, StandbyTestRequest } from '../../../../schema/standby/promotion.ts';
import type { Task } from '../../../../schema/tasks.ts';
import type { CloneResult } from '../../../../schema/vm/clone.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { testNotes } from '../../../cluster/pools/supply.ts';
import { refused } from '../../../refused.ts';
import type { TemporaryMark } from '../../../services/records/temporary.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import { CloneJob } from '../../../vms/clone/clone-job.ts';
import { planCopy, type VmCopy } from '../../../vms/definition/copy.ts';
import type { CopySource } from '../../../vms/definition/part.ts';
import { Group, type Report, titleOf } from '../../../vms/group/group.ts';
import { asTemporary, type TemporaryVms } from '../../../vms/temporary/temporary-vms.ts';
import { chosenPoint, noPoint } from './plan.ts';
import { selected } from './selection.ts';

const defaultTimeoutMs = 600_000;

type CopyOrder = {
  readonly snapshot: string;
  readonly mark: TemporaryMark;
  readonly bridge: string | null;
  /** See `CopyOptions`. */
  readonly testNetwork?: string;
};

export function createStandbyTests(context: ManagerContext, temporaryVms: TemporaryVms) {
  const { storage, self, views, timings } = context;
  const copy = context.dispatcher.define<CopyOrder, CloneResult>({
    kind: 'standby.copy',
    message: 'manager.copyStandby',
    whileOff: 'lockHolder',
    endsWithDaemon: true,
    describe: ({ name }) => ({
      title: `Copy standby VM ${name} for a test`,
      cancelRole: 'admin',
    }),
    work(view, { snapshot, mark, bridge, testNetwork }, task) {
      const name = `test-${view.name.slice(0, 40)}-${context.random.id().slice(0, 6)}`;
      const options = { name, ...(bridge && { bridge }) };
      const plan = (source: CopySource): VmCopy => {
        const copy =
          testNetwork !== undefined && source.spec.nics?.some(isBridged)
            ? planCopy(context, 'networkTest', source, { name, testNetwork })
            : planCopy(context, bridge ? 'bridgedTest' : 'test', source, options);
        return asTemporary(copy, mark);
      };
      return new CloneJob(context, { name, snapshot, keepTpm: true, full: true }, task, plan).run(
        view,
      );
    },
  });

  function assertUnused(bridge: string): void {
    for (const { name, spec, activeSpec } of storage
      .vmIds()
      .flatMap((vm) => storage.vm(vm) ?? [])) {
      const nics = [...(spec.nics ?? []), ...(activeSpec.nics ?? [])];
      if (nics.some((nic) => isBridged(nic) && nic.bridge === bridge))
        throw refused('bridge', `VM ${name} uses ${bridge}, so it is not isolated`);
    }
  }

  async function testOne(
    group: Group,
    view: VmView,
    request: StandbyTestRequest & Pick<CopyOrder, 'testNetwork'>,
    report: Report,
  ): Promise<void> {
    const { bridge = null, timeoutMs = defaultTimeoutMs, testNetwork } = request;
    const { vm } = await group.limited(() => {
      const points = recoveryPoints(views.find(view.vm).spec).filter(
        ({ snapshot }) => snapshot !== null,
      );
      const point = chosenPoint(points, request);
      if (!point?.snapshot) throw noPoint(view.name, request);
      report.point = point;
      if (!request.salvage) assertWholePoint(point, points);
      report.notes.push(...lacksOfPoint(point, points));
      group.step(`Copying ${view.name}`);
      const mark = { host: self, task: group.task.id };
      return group.follow(
        copy.startHere(view.vm, {
          snapshot: point.snapshot,
          mark,
          bridge,
          ...(testNetwork && { testNetwork }),
        }),
      );
    });
    report.notes.push(...testNotes(view.spec));
    await group.until(() => storage.vm(vm)?.lifecycle === 'ready', timings.changeTimeoutMs);
    const bootMs = await temporaryVms.bootInOrder(vm, group, view, timeoutMs);
    report.notes.push(...temporaryVms.bootNotes(vm, bootMs, view.spec.checks));
  }

  return {
    async start(request: StandbyTestRequest, user: string | null): Promise<Task<Outcomes>> {
      const views = await selected(context, request);
      for (const { spec } of views) standbyOf(spec);
      const { bridge, privateNetwork = false, holdMs } = request;
      if (privateNetwork && bridge !== undefined)
        throw refused('bridge', 'it excludes privateNetwork');
      if (bridge !== undefined) assertUnused(bridge);
      const order = { ...request, ...(privateNetwork && { testNetwork: context.random.id() }) };
      const spec = { kind: 'standby.test', title: titleOf('Test the failover of', views), user };
      return context.tasks.begin(spec, (task) =>
        temporaryVms.during(task, async () => {
          const group = new Group(context, task, views);
          const outcomes = await group.run((view, report) => testOne(group, view, order, report));
          for (const { vm, name, backup, elapsedMs, error } of outcomes.vms) {
            const text = `Standby VM ${name} has ${error ? `failed its test: ${error.message}` : 'passed its test'}`;
            context.emit(
              error ? 'standby.testFailed' : 'standby.tested',
              text,
              { vm: vm as VmId, name },
              { backup, elapsedMs },
            );
          }
          await temporaryVms.hold(task, outcomes, holdMs);
          return outcomes;
        }),
      );
    },
  };
}
