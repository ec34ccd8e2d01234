// Runs a scenario in the real simulator, and records a scene whenever the cluster changes. The scenes show the true
// state, which no single host sees.

import { partitionsOf } from '../../../../../src/model/ha/partitions.ts';
import { sum } from '../../../../../src/model/primitives/totals.ts';
import { readScenario } from '../../../../../src/scenario/read.ts';
import type { Scenario } from '../../../../../src/scenario/scenario.ts';
import { stepText } from '../../../../../src/scenario/steps/steps.ts';
import { scenarioScript } from '../../../../../src/simulator/run/run.ts';
import { playInTurns } from '../../../../../src/simulator/run/script.ts';
import type { Machine } from '../../../../../src/simulator/world/machine.ts';
import type { World } from '../../../../../src/simulator/world/world.ts';
import type { NetworkName, Scene, SceneHost, SceneVm } from '../../../picture/scene.ts';
import type { Frame, LogLine, Recording } from './recording.ts';

const maxCaptures = 1000;
const maxLogLines = 20_000;

/** Throws `InvalidFile` if the text is not a valid scenario. */
export async function record(
  text: string,
  nextTurn: () => Promise<void>,
  onProgress: (share: number, scene: Scene) => void,
): Promise<Recording> {
  const scenario = readScenario(text);
  const frames: Frame[] = [];
  const log: LogLine[] = [];
  let last = '';
  const script = scenarioScript(scenario, {
    settle: () => {},
    realTime: () => performance.now(),
    log: (line) => {
      const [, seconds = '0', source = '', rest = line] =
        /^([\d.]+)s (\S+): (.*)$/s.exec(line) ?? [];
      const atMs = Math.round(Number(seconds) * 1000);
      if (log.length < maxLogLines) log.push({ atMs, source, text: rest });
      else if (log.length === maxLogLines)
        log.push({ atMs, source: 'world', text: 'the rest of the log is left out' });
    },
    camera: {
      everyMs: 100 * Math.ceil(scenario.durationMs / maxCaptures / 100),
      capture(world, atMs) {
        const scene = sceneOf(world, scenario);
        const json = JSON.stringify(scene);
        if (json !== last) frames.push({ atMs, scene });
        last = json;
        onProgress(atMs / scenario.durationMs, scene);
      },
    },
  });
  const { result } = await playInTurns(script, nextTurn);
  const steps = scenario.steps.map((step) => ({ atMs: step.atMs, text: stepText(step) }));
  return { result, frames, log, steps };
}

function sceneOf(world: World, scenario: Scenario): Scene {
  const { machines } = world;
  const statuses = new Map(
    machines.flatMap((it) =>
      it.host === null || it.isFrozen ? [] : [[it, it.host.manager.status()] as const],
    ),
  );
  const all = [...statuses.values()];
  const migrating = new Set(all.flatMap(({ migrations }) => migrations.map(({ name }) => name)));
  const vms = machines.flatMap((machine) =>
    [...machine.guests.values()]
      .flatMap(({ name, state }): SceneVm[] => {
        if (state === 'exited') return [];
        const running = migrating.has(name) ? 'migrating' : 'running';
        return [{ name, host: machine.name, state: state === 'running' ? running : 'paused' }];
      })
      .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true })),
  );
  const running = new Set(vms.flatMap(({ name, state }) => (state === 'paused' ? [] : name)));
  const waiting = new Map(
    all.flatMap((it) => it.waiting).map(({ name, reason }) => [name, reason]),
  );
  const memory = new Map(scenario.vms.map(({ name, memoryBytes }) => [name, memoryBytes]));

  const hostOf = (machine: Machine): SceneHost => {
    const { name } = machine;
    const status = statuses.get(machine);
    const info = (status ?? all[0])?.hosts.find((host) => host.name === name);
    const used = sum(vms.map((vm) => (vm.host === name ? (memory.get(vm.name) ?? 0) : 0)));
    const isWitness = machine.member.kind === 'witness';
    const away = !machine.isPowered ? 'down' : machine.isFrozen ? 'stalled' : 'noDaemon';
    return {
      name,
      site: machine.member.site,
      state: status === undefined ? away : status.master === null ? 'election' : 'up',
      isMaster: status?.master === name,
      isWitness,
      inMaintenance: info?.maintenance === true,
      problem:
        info?.storage === 'failed' ? 'Store failed' : info?.quarantine ? 'Quarantined' : null,
      memoryShare: isWitness || !machine.isPowered ? null : used / machine.memoryBytes,
    };
  };
  const powered = machines.filter((it) => it.isPowered).map(({ name }) => name);
  const network = (which: NetworkName) =>
    partitionsOf(
      machines.map(({ name }) => name),
      powered.map((by) => ({
        by,
        reaches: powered.filter((to) => world.areLinked(which, by, to)),
      })),
    );
  return {
    viewpoint: null,
    hosts: machines.map(hostOf),
    vms,
    waiting: [...waiting].flatMap(([name, reason]) => (running.has(name) ? [] : { name, reason })),
    ha: network('ha'),
    storage: network('storage'),
  };
}
