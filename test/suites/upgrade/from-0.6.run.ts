import { testUpgradeFrom } from '../../e2e/support/upgrade-steps.ts';

testUpgradeFrom({ commit: 'd83886bd', version: '0.6.0', level: 5 });
