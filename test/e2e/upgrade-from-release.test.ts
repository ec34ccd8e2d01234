// The upgrade from the last release. test/suites/upgrade/ has the older ones.

import { testUpgradeFrom } from './support/upgrade-steps.ts';

testUpgradeFrom({ commit: 'a2c23b60', version: '0.5.0', level: 4 });
