import { testUpgradeFrom } from '../../e2e/support/upgrade-steps.ts';

testUpgradeFrom({ commit: 'a2c23b60', version: '0.5.0', level: 4 });
