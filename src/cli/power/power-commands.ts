// `holdfast vm start|stop`, for one VM or several. The failure of one VM does not affect the others.

import type { Command } from '@commander-js/extra-typings';
import { ApiError } from '../../api/client/client.ts';
import { mapInPool } from '../../model/primitives/pool.ts';
import { printable } from '../../model/text/printable.ts';
import { hasChecks } from '../../model/vm/settings/values.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import { assertUnused } from '../create/existing-disks.ts';
import { AlreadyReported, printVmFailure } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { runBatch } from '../tasks/batch.ts';
import { dryRunOption, selectOption, targetOf } from '../values/select-option.ts';
import { waitForService } from './wait-for-service.ts';

/** A guest may take minutes to shut down, so stops overlap. */
const concurrentStops = 32;

export function addPowerCommands(vm: Command, session: Session): void {
  vm.command('start')
    .description('Start VMs and wait until they run')
    .argument('[name...]', 'names or ids of the VMs, which start in this order')
    .addOption(selectOption())
    .addOption(dryRunOption())
    .option('--on <host>', 'host to start them on (default: chosen automatically)')
    .option('--wait', 'also wait until the service checks of each VM pass')
    .option('--force', 'go ahead even if another Ceph client has an RBD image of the VM open')
    .examples(
      'holdfast vm start db web --wait',
      'holdfast vm start web --on h2',
      'holdfast vm start --select tag:prod',
    )
    .action(async (names, { on, wait, force, ...choice }) => {
      const target = targetOf(names[0], choice);
      const client = await session.client();
      if (typeof target !== 'string') {
        const finish = wait && ((started: VmReply) => waitForService(client, started));
        return runBatch(
          session,
          target,
          'start',
          { on, force },
          { check: assertStartable, finish },
        );
      }
      await forEachVm(session, names, {
        doing: 'starting',
        concurrency: 1, // each placement has to see the one before
        check: async (name) => assertStartable(await client.vm(name)),
        async act(name) {
          const started = await client
            .call('POST /v1/vms/:vm/start', {
              vm: name,
              body: { ...(on !== undefined && { on }), ...(force && { force }) },
            })
            .catch((error: unknown) => Promise.reject(withWhy(error, name)));
          if (started.warning !== undefined)
            session.tell(`warning: ${printable(started.warning)}.`);
          if (wait && !hasChecks(started.spec))
            session.tell(`warning: VM ${started.name} has no service check to wait for.`);
          return wait ? waitForService(client, started) : started;
        },
        text: ({ name, power, host, service }) =>
          `VM ${name} is ${service?.state === 'serving' ? 'serving' : power} on ${host ?? 'no host'}.\n`,
      });
    });

  vm.command('stop')
    .description('Shut VMs down; HA does not restart them')
    .argument('[name...]', 'names or ids of the VMs, which stop at the same time')
    .addOption(selectOption())
    .addOption(dryRunOption())
    .option(
      '--force',
      'kill the guest at once, like a power cut; discard the memory of a suspended VM',
    )
    .note(
      'This presses the power button and asks the guest agent. It kills a guest that still runs after 90 s, or 10 minutes for Windows (vm set --shutdown-grace).',
    )
    .examples(
      'holdfast vm stop web',
      'holdfast vm stop web db --force',
      'holdfast vm stop --select project:shop --dry-run',
    )
    .action(async (names, { force, ...choice }) => {
      const target = targetOf(names[0], choice);
      if (typeof target !== 'string') return runBatch(session, target, 'stop', { force });
      const client = await session.client();
      await forEachVm(session, names, {
        doing: 'stopping',
        concurrency: concurrentStops,
        async act(name) {
          const body = force === undefined ? {} : { force };
          const stopped = await client.call('POST /v1/vms/:vm/stop', { vm: name, body });
          if (stopped.warning !== undefined)
            session.tell(`warning: ${printable(stopped.warning)}.`);
          return stopped;
        },
        text: ({ name, power }) => `VM ${name} is ${power}.\n`,
      });
    });
}

/** The refusals of a start that `vm why` explains. */
const explained = ['no-capacity', 'rule-violation', 'inaccessible', 'lock-held'];

function withWhy(error: unknown, name: string): unknown {
  if (!(error instanceof ApiError) || !explained.includes(error.code)) return error;
  if (error.reply.actions?.some(({ route }) => route === 'GET /v1/vms/:vm/why')) return error;
  const hint = `${error.hint} \`holdfast vm why ${name}\` says more.`.trimStart();
  return new ApiError({ ...error.reply, todo: hint }, { cause: error });
}

/** No other program may use a disk at a path. */
async function assertStartable({ power, spec }: VmReply): Promise<void> {
  if (power === 'off')
    await assertUnused(spec.disks.flatMap((disk) => ('path' in disk ? [disk.path] : [])));
}

interface PowerAction {
  readonly doing: string;
  readonly concurrency: number;
  /** `act` reports its own progress. */
  readonly showsProgress?: boolean;
  readonly check?: (name: string) => Promise<void>;
  readonly act: (name: string) => Promise<VmReply>;
  readonly text: (vm: VmReply) => string;
}

/** The result is the VM if one was named, and otherwise the list of those for which the action succeeded. */
export async function forEachVm(
  session: Session,
  names: readonly string[],
  { doing, concurrency, showsProgress, check, act, text }: PowerAction,
): Promise<void> {
  const [only] = names;
  if (only !== undefined && names.length === 1) {
    await check?.(only);
    const done = showsProgress ? act(only) : session.during(`${doing} ${only}`, act(only));
    return session.print(await done, text);
  }
  const { io, json, format } = session;
  const distinct = [...new Set(names)];
  const done = new Map<string, VmReply>();
  await mapInPool(distinct, concurrency, async (name) => {
    try {
      await check?.(name);
      session.tell(`${doing} ${name} ...`);
      const vm = await act(name);
      done.set(name, vm);
      if (!json) io.out(text(vm));
    } catch (error) {
      printVmFailure(io, name, error, format);
    }
  });
  session.print(
    distinct.flatMap((name) => done.get(name) ?? []),
    () => '',
  );
  if (done.size < distinct.length) throw new AlreadyReported();
}
