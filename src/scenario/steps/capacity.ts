// Steps that set automatic balancing and admission control.

import { reserveText } from '../../model/ha/capacity.ts';
import type { ScenarioCluster } from '../cluster.ts';
import { boolean, integer } from '../fields.ts';
import { at, step } from './definition.ts';
import { key, optional, via, word } from './keys.ts';
import type { Requests } from './stage.ts';

const onOrOff = (isOn: boolean): string => (isOn ? 'on' : 'off');

export const capacitySteps = {
  balance: step({
    keys: { isOn: key(boolean, onOrOff), via },
    text: ({ isOn, via }) => `an administrator turns balancing ${onOrOff(isOn)}${at(via)}`,
    request: ({ isOn }, { capacity }) =>
      capacity.balancing.setAutomatic(isOn).then(() => `balancing is ${onOrOff(isOn)}`),
  }),
  admission: step({
    keys: { hostFailures: key(integer(0, 63)), action: optional(word('warn', 'refuse')), via },
    text: ({ hostFailures, via }) =>
      hostFailures === 0
        ? `an administrator turns admission control off${at(via)}`
        : `an administrator reserves memory for ${reserveText({ hostFailures })}${at(via)}`,
    async request({ hostFailures, action }, { capacity }) {
      const { problem } = await capacity.admission.set({ hostFailures, ...(action && { action }) });
      return problem ?? (hostFailures === 0 ? 'it is off' : 'the reserve holds');
    },
  }),
};

/** Gives a cluster the settings that it has at time 0. */
export async function applySettings(
  cluster: ScenarioCluster,
  { capacity, ha, repairs }: Requests,
): Promise<void> {
  if (cluster.secondPath === true) await ha.setSecondPath(true);
  if (cluster.voteRetreat === false) await ha.setVoteRetreat(false);
  if (cluster.preferredSite !== undefined) await ha.setPreferredSite(cluster.preferredSite);
  if (cluster.balance === true) await capacity.balancing.setAutomatic(true);
  if (cluster.partialReplicas === false) await repairs.setPartialReplicas(false);
  if (cluster.admission !== undefined) await capacity.admission.set(cluster.admission);
}
