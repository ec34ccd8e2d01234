// The time of a whole rehearsal. The model comes from a simulated cluster at four sites, through the daemon's own export.

import { parseArgs } from 'node:util';
import { rehearseAll } from '../src/cli/rehearsal/pool.ts';
import { slowestMs, withOutcome } from '../src/model/ha/rehearsal.ts';
import { inOwnTurn, settlePromises } from '../src/platform/promises.ts';
import { readScenario } from '../src/scenario/read.ts';
import { chooseCases } from '../src/simulator/rehearsal/cases.ts';
import { runScenario } from '../src/simulator/run/run.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    hosts: { type: 'string', default: '8' },
    vms: { type: 'string', default: '200' },
    memory: { type: 'string', default: '192GiB' },
  },
});

const hosts = Array.from({ length: Number(values.hosts) }, (_, index) => ({
  name: `h${index + 1}`,
  site: `s${(index % 4) + 1}`,
  memory: values.memory,
  accelerator: 'kvm',
}));
const vms = Array.from({ length: Number(values.vms) }, (_, index) => ({
  name: `vm${index}`,
  on: hosts[index % hosts.length]?.name,
  memory: '4GiB',
}));
const scenario = readScenario(
  JSON.stringify({ name: 'Benchmark', duration: '2s', cluster: { hosts }, vms }),
);
const model = await inOwnTurn(() => {
  const { world, result } = runScenario(scenario, {
    settle: settlePromises(),
    realTime: () => 0,
    log: null,
  });
  const manager = world.manager();
  if (!result.ok || manager === null) throw new Error(JSON.stringify(result.checks));
  return world.time.await(manager.capacity.model());
});

const [startedMs, cpu] = [performance.now(), process.cpuUsage()];
const rehearsals = await rehearseAll(
  model,
  chooseCases(model, positionals).map(({ id }) => id),
);
const { user, system } = process.cpuUsage(cpu);
console.table(
  rehearsals.map(({ result, scenario: { durationMs } }) => ({
    case: result.id,
    simulatedMs: durationMs,
    restarted: withOutcome(result, 'restarted').length,
    slowestMs: slowestMs(result),
    waiting: withOutcome(result, 'waits').length,
    down: withOutcome(result, 'down').length,
    problems: result.problems.length,
  })),
);
console.log(
  `${values.hosts} hosts, ${values.vms} VMs: ${((performance.now() - startedMs) / 1000).toFixed(1)} s,` +
    ` ${((user + system) / 1e6).toFixed(1)} s of CPU time, at most ${Math.round(process.resourceUsage().maxRSS / 1024)} MiB`,
);
