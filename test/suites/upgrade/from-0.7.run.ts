import { testUpgradeFrom } from '../../e2e/support/upgrade-steps.ts';

testUpgradeFrom({ commit: '0b117d693', version: '0.7.0', level: 6 });
