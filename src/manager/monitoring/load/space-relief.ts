// Finds out whether replicas could leave a device that runs out of space, or a system drive. It asks the planners of
// `cluster balance` and `host drain-device`, so that a warning names only a command that is needed and would help. All
// warnings about such a device take their advice from here.

import type { StoreId } from '../../../model/ids.ts';
import type { Relief, SpaceUsage } from '../../../model/monitoring/device-space.ts';
import { balancesDisks, isDisarmed } from '../../../model/settings/settings.ts';
import type { DeviceView, ReplicaMoving } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';

type Users = Pick<SpaceUsage, 'vms'>;

/** Plans are costly, so an answer is kept for this long, or until the devices, their number of replicas, the first VM or the mode of balancing change. */
const keptMs = 60_000;
/** One host makes the plans for all devices, and these tend to fill together. So each of many devices asks less often. */
const pauseMsPerDevice = { afterChange: 250, otherwise: 4000 };

export function createReliefCheck(context: HostContext, store: StoreId) {
  const { settings, clock, self, storage } = context;
  let lastAsked = { about: '', atMs: -Infinity };
  let answer: Relief = null;

  function isAutomatic(): boolean {
    const isOn = balancesDisks(settings);
    return isOn && !isDisarmed(settings, clock.wallTime());
  }

  async function plan({ name, components }: DeviceView, { vms }: Users): Promise<Relief> {
    if (components === 0) return 'none';
    const { moves } = await storage.balanceDisks({ apply: false, withPlan: true });
    const isLeaving = (it: Pick<ReplicaMoving, 'from' | 'fromDevices'>) =>
      it.from === self && it.fromDevices.includes(name);
    const leaving = moves.filter(isLeaving);
    if ((await storage.replicaMoves()).some(isLeaving)) return 'moving';
    // The other moves may go by the disks' sizes, and take only idle or empty ones.
    const helpful = leaving.filter(
      ({ reason, disk }) =>
        reason === 'filling' || reason === 'system-drive' || disk.startsWith(`${vms[0]?.name}/`),
    );
    if (helpful.some(({ isAutomatic }) => isAutomatic)) return 'moving';
    if (helpful.length > 0) return 'balance';
    const replicas = await storage.replicasOn(store, true);
    return replicas.every(({ problem }) => problem === null) ? 'drain' : 'none';
  }

  return {
    /** The last answer. A new one is sought in the background if it is due. */
    of(device: DeviceView, users: Users): Relief {
      if (device.drain === 'draining') return 'moving';
      const devices = storage
        .hosts()
        .flatMap(({ reachable, devices: all }) => (reachable ? all : []));
      const about = JSON.stringify([
        users.vms[0]?.vm,
        isAutomatic(),
        devices.map((it) => [it.store, it.problem === null, it.drain, it.fill, it.components]),
      ]);
      const pauseMs =
        about === lastAsked.about
          ? Math.max(keptMs, devices.length * pauseMsPerDevice.otherwise)
          : devices.length * pauseMsPerDevice.afterChange;
      if (clock.now() - lastAsked.atMs >= pauseMs) {
        const asked = { about, atMs: clock.now() };
        lastAsked = asked;
        void plan(device, users)
          .catch(() => null) // a host did not answer; it is asked again
          .then((relief) => {
            if (lastAsked === asked) answer = relief;
          });
      }
      return answer;
    },
  };
}
