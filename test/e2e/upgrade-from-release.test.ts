// The upgrade from the last release. stored-releases.test.ts opens the data of the older ones.
//
// The rollback and the old release's lock-out are left to the long run. On virtual time they are in
// test/virtual/cluster/upgrade/feature-levels.test.ts.

import { isLongRun } from '../support/effort.ts';
import { testUpgradeFrom } from './support/upgrade-steps.ts';

testUpgradeFrom({ commit: 'fb666b244', version: '0.8.0', level: 7 }, { isSample: !isLongRun });
